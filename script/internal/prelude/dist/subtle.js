(function(host,core){"use strict";var module={exports:{}},exports=module.exports,require=core.module;var{DOMException}=core.part("dom"),{read,labelOf,wrongType,required,integer,view}=core.part("options"),
fail=(name,message)=>{throw new DOMException(message,name)},bytes=(data2,name="data")=>view(data2,labelOf(
"crypto.subtle",name)),run=(operation,params,...inputs)=>host.crypto(operation,JSON.stringify(params),
void 0,...inputs),queue=[],running=0;function later(operation,params,...inputs){let copies=inputs.map(
input=>new Uint8Array(input));return new Promise((resolve,reject)=>{queue.push(()=>host.crypto(operation,
JSON.stringify(params),(failed,result)=>{running--,next(),failed===void 0?resolve(result):reject(new Error(
failed))},...copies)),next()})}function next(){running===2||queue.length===0||(running++,queue.shift()())}
var dataOf,CryptoKey=class _CryptoKey{#data;#public;constructor(by,data2,type,algorithm,extractable,usages){
if(by!==fail)throw core.fail(TypeError,"ERR_ILLEGAL_CONSTRUCTOR","Illegal constructor");this.#data=data2,
this.#public={type,extractable:!!extractable,algorithm,usages:[...new Set(usages)]}}static{dataOf=key=>key instanceof
_CryptoKey?key.#data:fail("InvalidAccessError","The key must be a CryptoKey")}get type(){return this.#public.
type}get extractable(){return this.#public.extractable}get algorithm(){return this.#public.algorithm}get usages(){
return this.#public.usages}get[Symbol.toStringTag](){return"CryptoKey"}[Symbol.for("nodejs.util.insp\
ect.custom")](depth,options,inspect){return`CryptoKey ${inspect(this.#public,{...options,depth:depth===
null?null:depth-1})}`}},hashes={"SHA-1":64,"SHA-256":64,"SHA-384":128,"SHA-512":128};function nameIn(table,algorithm,label){
let name=typeof algorithm=="string"?algorithm:algorithm?.name;if(name===void 0)throw wrongType(label,
"a name or an object with a name",algorithm);return Object.keys(table).find(known=>known.toLowerCase()===
String(name).toLowerCase())??fail("NotSupportedError",`Unrecognized algorithm name ${name}`)}var hash=required(
(value,label)=>({name:nameIn(hashes,value,label)})),data=required(view),number=(value,label)=>integer(
0,2**32-1)(value===void 0?value:Math.trunc(value),label),count=required(number),namedCurve=required(
(value,label)=>["P-256","P-384","P-521"].includes(value)?value:fail("NotSupportedError",`${label} mu\
st be P-256, P-384 or P-521`)),tagLength=(value,label)=>[32,64,96,104,112,120,128].includes(number(value,
label))?number(value,label):fail("OperationError",`${label} must be 32, 64, 96, 104, 112, 120 or 128`),
publicKey=required((value,label)=>{if(!(value instanceof CryptoKey))throw wrongType(label,"a CryptoK\
ey",value);return value.type==="public"?value:fail("InvalidAccessError",`${label} must be a public k\
ey`)}),size=a=>a.hash.name.slice(4),signs={pub:["verify"],priv:["sign"]},derives={pub:[],priv:["deri\
veKey","deriveBits"]},rsa={key:"rsa",generate:{modulusLength:count,publicExponent:data,hash},import:{
hash}},ec={key:"ec",generate:{namedCurve},import:{namedCurve}},aes=(cipher2,use2)=>({cipher:cipher2,
use:use2,priv:["wrapKey","unwrapKey",...cipher2==="kw"?[]:["encrypt","decrypt"]],generate:{length:count},
alg:a=>[`A${a.length}${cipher2.toUpperCase()}`]}),algorithms={HMAC:{priv:["sign","verify"],alg:a=>[`\
HS${size(a)}`],generate:{hash,length:number},import:{hash,length:number}},"AES-GCM":aes("gcm",{iv:data,
additionalData:view,tagLength}),"AES-CBC":aes("cbc",{iv:data}),"AES-CTR":aes("ctr",{counter:data,length:count}),
"AES-KW":aes("kw"),"RSASSA-PKCS1-v1_5":{...rsa,...signs,alg:a=>[`RS${size(a)}`]},"RSA-PSS":{...rsa,...signs,
alg:a=>[`PS${size(a)}`],use:{saltLength:number}},"RSA-OAEP":{...rsa,pub:["encrypt","wrapKey"],priv:[
"decrypt","unwrapKey"],use:{label:view},alg:a=>[size(a)==="1"?"RSA-OAEP":`RSA-OAEP-${size(a)}`]},ECDSA:{
...ec,...signs,use:{hash},alg:a=>[void 0,`ES${a.namedCurve.slice(2).replace("521","512")}`]},ECDH:{...ec,
...derives,use:{public:publicKey}},Ed25519:{key:"ed25519",...signs,generate:{},alg:()=>["Ed25519","E\
dDSA"]},X25519:{key:"x25519",...derives,generate:{},use:{public:publicKey}},PBKDF2:{...derives,use:{
hash,salt:data,iterations:count}},HKDF:{...derives,use:{hash,salt:data,info:data}}};function normal(algorithm,purpose){
let name=nameIn(algorithms,algorithm,labelOf("crypto.subtle","algorithm"));return{...read(name,typeof algorithm==
"string"?{}:algorithm,algorithms[name][purpose]),name}}function usageList(usages){if(typeof usages!=
"object"||!usages?.[Symbol.iterator])throw wrongType(labelOf("crypto.subtle","keyUsages"),"an array",
usages);return[...usages]}function checkUsages(usages,allowed,needed){usages.some(u=>!allowed.includes(
u))&&fail("SyntaxError","Unsupported key usage"),needed&&usages.length===0&&fail("SyntaxError","Usag\
es cannot be empty when importing a private or secret key.")}function use(algorithm,key,usage,types){
let a=normal(algorithm,"use"),data2=dataOf(key);return a.name!==key.algorithm.name&&fail("InvalidAcc\
essError","Key algorithm mismatch"),key.usages.includes(usage)||fail("InvalidAccessError",`Unable to\
 use this key to ${usage}`),types&&!types.includes(key.type)&&fail("InvalidAccessError",`Unable to u\
se a ${key.type} key to ${usage}`),[a,data2,algorithms[a.name]]}function attempt(work,name="Operatio\
nError"){try{return work()}catch(e){throw e instanceof DOMException||e instanceof TypeError?e:new DOMException(
name==="DataError"?`Invalid keyData: ${e.message}`:e.message,{name,cause:e})}}var der=key=>Uint8Array.
fromBase64(key.der);function toJWK(key){let out=run("export",{format:"jwk"},der(key));if(out.kty!=="\
OKP")return out;let{crv,d,x,kty}=out;return d===void 0?{kty,crv,x}:{kty,crv,x,d}}function secretKey(data2,a,extractable,usages){
let about={name:a.name},kind=algorithms[a.name];return kind.cipher?([16,24,32].includes(data2.length)||
fail("DataError","Invalid key length"),about.length=data2.length*8):a.name==="HMAC"&&(data2.length===
0&&fail("DataError","Zero-length key is not supported"),a.length!==void 0&&a.length!==data2.length*8&&
fail("DataError",`HMAC: "length" is ${a.length}, but the key has ${data2.length*8} bits`),about.length=
data2.length*8,about.hash=a.hash),checkUsages(usages,kind.priv,!0),new CryptoKey(fail,data2,"secret",
about,extractable,usages)}function asymmetricKey(found,a,extractable,usages){let kind=algorithms[a.name];
found.type!==kind.key&&fail("DataError","Invalid key type"),kind.key==="ec"&&a.namedCurve!==found.curve&&
fail("DataError","Named curve mismatch");let about={name:a.name};if(kind.key==="ec"&&(about.namedCurve=
found.curve),kind.key==="rsa"){let e=found.e.toString(16);Object.assign(about,{modulusLength:found.bits,
publicExponent:Uint8Array.fromHex(e.padStart(e.length+e.length%2,"0")),hash:a.hash})}return checkUsages(
usages,found.private?kind.priv:kind.pub,found.private),new CryptoKey(fail,found,found.private?"priva\
te":"public",about,found.private?extractable:!0,usages)}function checkJWK(jwk,key,extractable){let{alg,
priv}=algorithms[key.algorithm.name],mismatch=name=>fail("DataError",`The "${name}" of the JSON Web \
Key does not allow the requested algorithm or usages`);jwk.ext===!1&&extractable&&fail("DataError",'\
The "ext" of the JSON Web Key does not allow an extractable key'),jwk.use!==void 0&&key.usages.length>
0&&jwk.use!==(priv.includes("sign")?"sig":"enc")&&mismatch("use"),jwk.alg!==void 0&&alg&&!alg(key.algorithm).
includes(jwk.alg)&&mismatch("alg");let allowed=jwk.key_ops??key.usages;return(!Array.isArray(allowed)||
new Set(allowed).size!==allowed.length||key.usages.some(usage=>!allowed.includes(usage)))&&mismatch(
"key_ops"),key}function fromJWK(jwk,a,extractable,usages){(jwk===null||typeof jwk!="object")&&fail("\
DataError","Invalid keyData");let kind=algorithms[a.name];return kind.key===void 0?(jwk.kty!=="oct"&&
fail("DataError",'Invalid JWK "kty" Parameter'),secretKey(attempt(()=>Uint8Array.fromBase64(jwk.k,{alphabet:"\
base64url"}),"DataError"),a,extractable,usages)):(kind.key==="ec"&&jwk.crv===void 0&&fail("DataError",
"Invalid keyData"),kind.key==="ec"&&jwk.crv!==a.namedCurve&&fail("DataError",'JWK "crv" does not mat\
ch the requested algorithm'),asymmetricKey(attempt(()=>run("import",{format:"jwk"},host.encode(JSON.
stringify(jwk),"utf8")),"DataError"),a,extractable,usages))}function imported(format,keyData,a,extractable,usages){
if(format==="jwk")return checkJWK(keyData,fromJWK(keyData,a,extractable,usages),extractable);let kind=algorithms[a.
name];if(kind.key===void 0)return format!=="raw"&&fail("NotSupportedError",`Unable to import ${a.name}\
 key using ${format} format`),secretKey(bytes(keyData,"keyData").slice(),a,extractable,usages);let found=attempt(
()=>run(format==="raw"?"import":"parse",{format,key:kind.key,curve:a.namedCurve},bytes(keyData,"keyD\
ata")),"DataError");return asymmetricKey(found,a,extractable,usages)}var importKey=(format,keyData,algorithm,extractable,usages)=>imported(
format,keyData,normal(algorithm,"import"),extractable,usageList(usages));function exportKey(format,key){
let data2=dataOf(key);if(key.extractable||fail("InvalidAccessError","key is not extractable"),format===
"jwk"){let alg=algorithms[key.algorithm.name].alg?.(key.algorithm)[0],about={key_ops:[...key.usages],
ext:!0,...alg&&{alg}};return key.type==="secret"?{...about,kty:"oct",k:data2.toBase64({alphabet:"bas\
e64url",omitPadding:!0})}:{...about,...toJWK(data2)}}return key.type==="secret"&&format==="raw"?data2.
slice().buffer:format==="raw"&&key.type==="public"?attempt(()=>run("export",{format},der(data2)).buffer):
format==={private:"pkcs8",public:"spki"}[key.type]?der(data2).buffer:fail("NotSupportedError",`Unabl\
e to export a ${key.type} ${key.algorithm.name} key using ${format} format`)}function secretBits(a){
let bits2=a.name==="HMAC"?a.length??hashes[a.hash.name]*8:a.length??null;return(a.name==="HMAC"?bits2>
0&&bits2%8===0&&bits2<=8*65536:[128,192,256,null].includes(bits2))?bits2:fail("OperationError",`${a.
name}: a key cannot have a "length" of ${bits2} bits`)}async function generateKey(algorithm,extractable,given){
let[a,usages]=[normal(algorithm,"generate"),usageList(given)],kind=algorithms[a.name];if(kind.generate||
fail("NotSupportedError",`Unable to generate a ${a.name} key`),kind.key===void 0)return secretKey(host.
random(secretBits(a)/8),a,extractable,usages);checkUsages(usages,[...kind.pub,...kind.priv],!1);let exponent=a.
publicExponent&&+`0x0${a.publicExponent.toHex()}`;(exponent===0||exponent>=2**31)&&fail("OperationEr\
ror",`${a.name}: "publicExponent" must be from 3 to 2147483647`);let made=await later("generate",{key:kind.
key,curve:a.namedCurve,bits:a.modulusLength,exponent}).catch(e=>fail("OperationError",e.message)),privateKey=asymmetricKey(
made,a,extractable,usages.filter(u=>kind.priv.includes(u)));return{publicKey:asymmetricKey(run("publ\
ic",{},der(made)),a,!0,usages.filter(u=>kind.pub.includes(u))),privateKey}}var signing=(a,key)=>({hash:(a.
hash??key.algorithm.hash)?.name,pss:a.name==="RSA-PSS",salt:a.saltLength??-2});function hmac(key,data2){
let hash2=key.algorithm.hash.name;return run("digestHMAC",{hash:hash2},run("update",{hash:hash2},run(
"hmac",{hash:hash2},dataOf(key)),data2),dataOf(key))}function sign(algorithm,key,data2){let[a,found]=use(
algorithm,key,"sign",["secret","private"]);return a.name==="HMAC"?hmac(key,bytes(data2)).buffer:attempt(
()=>run("sign",signing(a,key),der(found),bytes(data2)).buffer)}function verify(algorithm,key,signature,data2){
let[a,found]=use(algorithm,key,"verify",["secret","public"]);if(a.name!=="HMAC")return attempt(()=>run(
"verify",signing(a,key),der(found),bytes(data2),bytes(signature,"signature")));let want=hmac(key,bytes(
data2)),got=bytes(signature,"signature");return want.length===got.length&&want.reduce((differ,b,i)=>differ|
b^got[i],0)===0}function digest(algorithm,data2){let hash2=nameIn(hashes,algorithm,labelOf("crypto.s\
ubtle","algorithm"));return run("digest",{hash:hash2},run("update",{hash:hash2},run("hash",{hash:hash2}),
bytes(data2))).buffer}function cipher(operation,usage){return(algorithm,key,data2)=>{let[a,found,kind]=use(
algorithm,key,usage),params={cipher:kind.cipher??"oaep",hash:key.algorithm.hash?.name,tag:(a.tagLength??
128)/8,bits:a.length},nothing=new Uint8Array,iv=a.iv??a.counter??a.label??nothing,secret=key.type===
"secret"?found:der(found);return attempt(()=>run(operation,params,secret,iv,a.additionalData??nothing,
bytes(data2)).buffer)}}var encrypt=cipher("encrypt","encrypt"),decrypt=cipher("decrypt","decrypt"),wrap=cipher(
"encrypt","wrapKey"),unwrap=cipher("decrypt","unwrapKey");async function bits(algorithm,key,length,usage){
let[a,found]=use(algorithm,key,usage,["secret","private"]);length!==null&&(length=number(length,labelOf(
a.name,"length"))),(length%8!==0||length===null&&!a.public)&&fail("OperationError",`${a.name}: "leng\
th" must be a multiple of 8`);let hash2=a.hash?.name;if(a.name==="PBKDF2"){let params={hash:hash2,iterations:a.
iterations,length:length/8};return(await later("pbkdf2",params,found,a.salt).catch(e=>fail("Operatio\
nError",e.message))).buffer}if(a.name==="HKDF")return attempt(()=>run("hkdf",{hash:hash2,length:length/
8},found,a.salt,a.info).buffer);(a.public.algorithm.name!==a.name||a.public.algorithm.namedCurve!==key.
algorithm.namedCurve)&&fail("InvalidAccessError","Keys must be of the same type");let shared=attempt(
()=>run("ecdh",{},der(found),der(dataOf(a.public))));return length>shared.length*8&&fail("OperationE\
rror","derived bit length is too small"),shared.slice(0,length===null?void 0:length/8).buffer}async function deriveKey(algorithm,key,derived,extractable,given){
let[a,usages]=[normal(derived,"generate"),usageList(given)];return imported("raw",await bits(algorithm,
key,secretBits(a),"deriveKey"),a,extractable,usages)}function wrapKey(format,key,wrappingKey,algorithm){
let data2=exportKey(format,key);if(format!=="jwk")return wrap(algorithm,wrappingKey,data2);let text=JSON.
stringify(data2);return wrap(algorithm,wrappingKey,host.encode(wrappingKey?.algorithm?.name==="AES-K\
W"?text.padEnd(Math.ceil(text.length/8)*8):text,"utf8"))}function unwrapKey(format,wrapped,unwrappingKey,algorithm,keyAlgorithm,extractable,usages){
let data2=unwrap(algorithm,unwrappingKey,wrapped),key=format==="jwk"?attempt(()=>JSON.parse(new(core.
part("encoding")).TextDecoder("utf-8",{fatal:!0,ignoreBOM:!0}).decode(data2)),"DataError"):data2;return importKey(
format,key,keyAlgorithm,extractable,usages)}var deriveBits=(algorithm,key,length=null)=>bits(algorithm,
key,length,"deriveBits"),SubtleCrypto=class{get[Symbol.toStringTag](){return"SubtleCrypto"}},methods={
importKey,exportKey,generateKey,sign,verify,digest,encrypt,decrypt,deriveBits,deriveKey,wrapKey,unwrapKey};
for(let name in methods)SubtleCrypto.prototype[name]=async(...args)=>methods[name](...args);module.exports=
{subtle:new SubtleCrypto,CryptoKey,run,later,dataOf,toJWK};
return module.exports})
