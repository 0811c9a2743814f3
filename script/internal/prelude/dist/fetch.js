(function(host,core){"use strict";var module={exports:{}},exports=module.exports,require=core.module;var{read,labelOf,wrongValue,unavailable,hint,unsupported,oneOf,signal,bytes,isBytes}=core.part("opti\
ons"),Headers=class{#all=new Map;constructor(init=[]){let pairs=init[Symbol.iterator]?init:Object.entries(
init);for(let pair of pairs){let both=typeof pair=="object"?[...pair]:[];if(both.length!==2)throw new TypeError(
"Headers: each header must be a pair of a name and a value.");this.append(...both)}}append(name,value){
let key=check(name);this.#all.set(key,[...this.#all.get(key)??[],String(value).trim()])}set(name,value){
this.#all.set(check(name),[String(value).trim()])}get(name){return this.#all.get(check(name))?.join(
", ")??null}has(name){return this.#all.has(check(name))}delete(name){this.#all.delete(check(name))}getSetCookie(){
return[...this.#all.get("set-cookie")??[]]}forEach(call,self){for(let[name,value]of this)call.call(self,
value,name,this)}*entries(){for(let name of[...this.#all.keys()].sort())if(name==="set-cookie")for(let value of this.#all.
get(name))yield[name,value];else yield[name,this.get(name)]}*keys(){for(let[name]of this)yield name}*values(){
for(let[,value]of this)yield value}[Symbol.iterator](){return this.entries()}get[Symbol.toStringTag](){
return"Headers"}},token=/^[!#$%&'*+\-.^_`|~0-9a-z]+$/i;function check(name){if(!token.test(name))throw new TypeError(
`Headers: ${name} is an invalid header name.`);return String(name).toLowerCase()}var isStream=source=>source!==
null&&!(source instanceof Uint8Array);function extract(body,label){if(body==null)return[null];if(isBytes(
body))return[bytes(body,label).slice()];if(typeof body[Symbol.asyncIterator]=="function")return[body];
if(["Blob","File","FormData"].includes(body[Symbol.toStringTag]))throw unavailable(`${label} of the \
type ${body[Symbol.toStringTag]}`,"pass its bytes");let type=body instanceof URLSearchParams?"applic\
ation/x-www-form-urlencoded":"text/plain";return[host.encode(String(body),"utf8"),`${type};charset=U\
TF-8`]}var chunkOf=chunk=>bytes(chunk,'fetch: a chunk of "body"');async function collect(source){if(!isStream(
source))return new Uint8Array(source??[]);let chunks=[];for await(let chunk of source)chunks.push(chunkOf(
chunk).slice());return new Uint8Array(core.part("buffer").Buffer.concat(chunks).buffer)}var BodyStream=class{#take;#chunks;constructor(take){
this.#take=take}async*[Symbol.asyncIterator](){let source=this.#take();if(isStream(source))for await(let chunk of source)
yield chunkOf(chunk);else source.length>0&&(yield source.slice())}getReader(options){return read("bo\
dy.getReader",options,{mode:unsupported}),this.#chunks??=this[Symbol.asyncIterator](),{read:()=>this.#chunks.
next(),cancel:()=>this.cancel(),releaseLock(){}}}async cancel(){this.#chunks?await this.#chunks.return():
this.#take()}},sourceOf,copyOf,Body=class{#source;#stream;#used=!1;constructor([source,type],headers){
this.#source=source,this.headers=new Headers(headers),type&&!this.headers.has("content-type")&&this.
headers.set("content-type",type)}static{sourceOf=body=>isStream(body.#source)?body.#take():body.#source,
copyOf=body=>{if(!isStream(body.#source))return body.#source;let stream=body.#take(),all;return body.#used=
!1,body.#source={async*[Symbol.asyncIterator](){yield(await(all??=collect(stream))).slice()}},body.#source}}#take(){
if(this.#used)throw new TypeError("Body is unusable: Body has already been read");return this.#used=
this.#source!==null,this.#source}get body(){return this.#source===null?null:this.#stream??=new BodyStream(
()=>this.#take())}get bodyUsed(){return this.#used}async bytes(){return collect(this.#take())}async arrayBuffer(){
return(await this.bytes()).buffer}async text(){return new(core.part("encoding")).TextDecoder().decode(
await this.bytes())}async json(){return JSON.parse(await this.text())}};function parse(url,base){try{
return new URL(url,base)}catch(cause){throw new TypeError(`Failed to parse URL from ${url}`,{cause})}}
function method(value,label){if(!token.test(value)||/^(connect|trace|track)$/i.test(value))throw wrongValue(
label,"an HTTP method other than CONNECT, TRACE and TRACK",value);return String(value).replace(/^(delete|get|head|options|post|put)$/i,
name=>name.toUpperCase())}var referrerPolicies={"no-referrer":[],"no-referrer-when-downgrade":["url",
"url"],"same-origin":[],origin:["origin","origin","origin"],"strict-origin":["origin","origin"],"ori\
gin-when-cross-origin":["origin","origin","origin"],"strict-origin-when-cross-origin":["url","origin"],
"":["url","origin"],"unsafe-url":["url","url","url"]},requestOptions={method,signal,redirect:oneOf("\
follow","manual","error"),integrity:String,keepalive:Boolean,duplex:oneOf("half"),mode:oneOf("cors",
"no-cors","same-origin"),credentials:oneOf("omit","same-origin","include"),cache:oneOf("default","no\
-store","reload","no-cache","force-cache","only-if-cached"),referrer:value=>value===""?value:parse(value).
href,referrerPolicy:oneOf(...Object.keys(referrerPolicies))},requestDefaults={method:"GET",signal:void 0,
redirect:"follow",integrity:"",keepalive:!1,duplex:"half",mode:"cors",credentials:"same-origin",cache:"\
default",referrer:"about:client",referrerPolicy:""},Request=class _Request extends Body{constructor(input,init){
let from=input instanceof _Request?input:void 0,given=read("fetch",init,{...requestOptions,priority:hint,
window:unsupported,dispatcher:unsupported}),settings=Object.fromEntries(Object.keys(requestDefaults).
map(name=>[name,given[name]??(from??requestDefaults)[name]])),url=from?.url??parse(input).href,body=init instanceof
Body?[sourceOf(init)]:extract(init?.body,labelOf("fetch","body"));if(isStream(body[0])&&!given.duplex)
throw wrongValue(labelOf("fetch","duplex"),'"half" if the body is a stream',void 0);if((body[0]??from?.
body??null)!==null&&/^(GET|HEAD)$/.test(settings.method))throw new TypeError("Request with GET/HEAD \
method cannot have body.");if(settings.cache==="only-if-cached"&&settings.mode!=="same-origin")throw wrongValue(
labelOf("fetch","mode"),'"same-origin" with "only-if-cached"',settings.mode);if(settings.mode==="no-\
cors"&&!/^(GET|HEAD|POST)$/.test(settings.method))throw wrongValue(labelOf("fetch","method"),'GET, H\
EAD or POST with "no-cors"',settings.method);super(body[0]===null&&from?[sourceOf(from)]:body,init?.
headers??from?.headers),Object.assign(this,{url},settings,init?.signal===null&&{signal:void 0})}clone(){
return new _Request(this.url,{...this,body:copyOf(this)})}},hasNoBody=status2=>[101,103,204,205,304].
includes(status2);function status(value,label){if(!(value>=200&&value<600))throw new RangeError(`${label}\
 must be from 200 to 599. Received ${value}`);return Math.trunc(value)}var own=Symbol(),Response=class _Response extends Body{constructor(body,init){
let given=body?.[own]?init:read("Response",init,{status,statusText:String});super(body?.[own]??extract(
body,labelOf("Response","body")),init?.headers??void 0);let{url="",redirected=!1,type="default"}=given;
if(Object.assign(this,{status:given.status??200,statusText:given.statusText??"",url,redirected,type}),
body!==""&&hasNoBody(this.status)&&this.body!==null)throw new TypeError(`Response: the status ${this.
status} cannot have a body.`)}static json(data,init){let text=JSON.stringify(data);if(text===void 0)
throw new TypeError("Response.json: the value has no form in JSON.");let headers=new Headers(init?.headers);
return headers.has("content-type")||headers.set("content-type","application/json"),new _Response(text,
{status:init?.status,statusText:init?.statusText,headers})}get ok(){return this.status>=200&&this.status<=
299}clone(){return new _Response({[own]:[copyOf(this)]},this)}},failure=cause=>new TypeError("fetch \
failed",{cause:cause instanceof Error?cause:new Error(cause)});function refererOf(referrer,policy,url){
if(!/^https?:/.test(referrer))return;let from=Object.assign(new URL(referrer),{username:"",password:"",
hash:""}),secure=url.protocol==="https:"||/^(127\.[\d.]+|\[::1\]|(.*\.)?localhost)$/.test(url.hostname),
part=referrerPolicies[policy][from.origin===url.origin?0:from.protocol==="https:"&&!secure?2:1];return part&&
(part==="url"&&from.href.length<=4096?from.href:`${from.origin}/`)}function headersOf(request){let headers=new Headers(
request.headers),conditional=["if-modified-since","if-none-match","if-unmodified-since","if-match","\
if-range"].some(name=>headers.has(name)),uncached=request.cache==="no-store"||request.cache==="reloa\
d"||request.cache==="default"&&conditional,implied={accept:"*/*","accept-encoding":headers.has("rang\
e")?"identity":"gzip, deflate",referer:request.referrer,"cache-control":uncached?"no-cache":request.
cache==="no-cache"&&"max-age=0",pragma:uncached&&"no-cache"};for(let name in implied)implied[name]&&
!headers.has(name)&&headers.set(name,implied[name]);return[...headers]}async function upload(id,stream,signal2){
let send=chunk=>new Promise(resolve=>host.upload(id,chunk,failed=>resolve(failed===void 0)));for await(let chunk of stream)
if(!await send(chunkOf(chunk)))return;signal2?.aborted||await send(void 0)}async function abortable(signal2,work){
let{promise,resolve,reject}=Promise.withResolvers(),abort=()=>reject(signal2.reason);if(signal2?.aborted)
throw signal2.reason;signal2?.addEventListener("abort",abort);try{return work(resolve,reject),await promise}finally{
signal2?.removeEventListener("abort",abort)}}var last=0;async function exchange(request){let id=++last,
{url,method:method2,redirect:redirect2,source}=request,stream=isStream(source),about=JSON.stringify(
{id,url:url.href,method:method2,redirect:redirect2,stream,headers:headersOf(request)}),started=!1;try{
return await abortable(request.signal,(resolve,reject)=>{host.fetch(about,stream?void 0:source,(failed,answer)=>failed===
void 0?resolve(answer):reject(failure(failed))),started=!0,stream&&upload(id,source,request.signal).
catch(e=>reject(failure(e)))})}finally{started&&host.fetch(id)}}function redirect(request,status2,headers){
let url=URL.parse(headers.get("location"),request.url.href);if(!/^https?:$/.test(url?.protocol))throw failure(
"the Location of a redirect is not an HTTP URL");if(url.username!==""||url.password!=="")throw failure(
"the Location of a redirect contains credentials");if(++request.redirects>20)throw failure("redirect\
 count exceeded");if(status2!==303&&isStream(request.source))throw failure(`a redirect with the stat\
us ${status2} cannot send a stream again`);let drop=(...names)=>names.forEach(name=>request.headers.
delete(name));if((status2===303?!/^(GET|HEAD)$/.test(request.method):status2<=302&&request.method===
"POST")&&(Object.assign(request,{method:"GET",source:null}),drop("content-encoding","content-languag\
e","content-location","content-type","content-length")),url.origin!==request.url.origin){if(request.
mode==="same-origin")throw failure('a redirect to another origin with the mode "same-origin"');drop(
"authorization","proxy-authorization","cookie")}let policies=(headers.get("referrer-policy")??"").split(
",").map(name=>name.trim());request.referrerPolicy=policies.findLast(name=>name!==""&&Object.hasOwn(
referrerPolicies,name))??request.referrerPolicy,request.url=url}function checkIntegrity(integrity,body){
let digests=integrity.split(/\s+/).map(one=>/^(sha256|sha384|sha512)-([^?]*)/i.exec(one)).filter(Boolean),
hash=digests.map(([,name])=>name.toLowerCase()).sort().at(-1);if(hash===void 0)throw failure('"integ\
rity" has no digest of sha256, sha384 or sha512');let got=body&&core.part("crypto").hash(hash,body,"\
base64url"),canonical=text=>text.replaceAll("+","-").replaceAll("/","_").replace(/=+$/,"");if(!digests.
some(([,name,want])=>name.toLowerCase()===hash&&canonical(want)===got))throw failure("integrity mism\
atch")}function takeCredentials({url,headers}){if(url.username===""&&url.password==="")return;let{unescape}=core.
part("querystring");headers.has("authorization")||headers.set("authorization",`Basic ${host.encode(`${unescape(
url.username)}:${unescape(url.password)}`,"utf8").toBase64()}`),url.username=url.password=""}async function follow(request){
for(takeCredentials(request);;){request.url.hash="",request.referrer=refererOf(request.referrer,request.
referrerPolicy,request.url);let answer=await exchange(request),headers=new Headers(answer.headers??[]);
if(answer.follow){redirect(request,answer.status,headers);continue}let body=request.method==="HEAD"||
hasNoBody(answer.status)?null:Uint8Array.fromBase64(answer.body??"");return request.integrity.trim()!==
""&&checkIntegrity(request.integrity,body),new Response({[own]:[body]},{...answer,headers,url:request.
url.href,redirected:request.redirects>0,type:"basic"})}}var most=32,running=new Set,waiting=new Map;
async function fetch(input,init){let given=new Request(input,init),request={...given,url:new URL(given.
url),source:sourceOf(given),redirects:0};try{return running.size<most?running.add(request):await abortable(
request.signal,resolve=>waiting.set(request,resolve)),await follow(request)}finally{if(waiting.delete(
request),running.delete(request)&&waiting.size>0){let[[next,start]]=waiting;waiting.delete(next),running.
add(next),start()}}}module.exports={fetch,Headers,Request,Response};
return module.exports})
