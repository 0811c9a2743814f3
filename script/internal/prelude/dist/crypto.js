(function(host,core){"use strict";var module={exports:{}},exports=module.exports,require=core.module;var{subtle,CryptoKey,run,later,dataOf,toJWK}=core.part("subtle"),{crypto}=core.part("random"),{Buffer}=core.
part("buffer"),{read,ifObject,labelOf,wrongType,wrongValue,unavailable,hint,unsupported,required,string,
callback,oneOf,integer,encoding,view,bytes,isBytes,encode,promisedAs}=core.part("options"),hashes={md5:16,
sha1:20,sha224:28,sha256:32,sha384:48,sha512:64,"sha512-224":28,"sha512-256":32,"sha3-224":28,"sha3-\
256":32,"sha3-384":48,"sha3-512":64},sizes=new Map(Object.entries(hashes)),sizeOf=hash2=>sizes.get(hash2.
toLowerCase().replace(/^rsa-/,"").replace(/^sha-/,"sha")),digest=required((value,label)=>{if(!sizeOf(
string(value,label)))throw core.fail(TypeError,"ERR_CRYPTO_INVALID_DIGEST",`Invalid digest: ${value}`);
return value}),hashOptions=hash2=>({outputLength:oneOf(sizeOf(hash2))}),doneOf=(operation,done)=>callback(
done,labelOf(operation,"callback"));function deliver(operation,done,work){if(done===void 0)return work();
doneOf(operation,done),settle(new Promise(resolve=>resolve([work()])),done)}var settle=(promise,done)=>{
promise.then(results=>done(null,...results),e=>done(e))},Hash=class{#hash;#state;#key;constructor(hash2,state,key){
this.#hash=hash2,this.#state=state,this.#key=key}#current(){if(this.#state===void 0)throw core.fail(
Error,"ERR_CRYPTO_HASH_FINALIZED","Digest already called");return this.#state}update(data,encoding2){
return this.#state=run("update",{hash:this.#hash},this.#current(),bytes(data,'hash.update: "data"',encoding2)),
this}digest(encoding2){let hash2=this.#hash,out=this.#key?run("digestHMAC",{hash:hash2},this.#current(),
this.#key):run("digest",{hash:hash2},this.#current());return this.#state=void 0,encode(out,encoding2)}copy(options){
return read("hash.copy",ifObject(options),hashOptions(this.#hash)),new this.constructor(this.#hash,this.#current(),
this.#key)}},Hmac=class extends Hash{};function createHash(hash2,options){if(!sizeOf(string(hash2,'c\
rypto.createHash: "algorithm"')))throw new Error("Digest method not supported");return options!==void 0&&
read("crypto.createHash",ifObject(options),hashOptions(hash2)),new Hash(hash2,run("hash",{hash:hash2}))}
function createHmac(hash2,key,options){digest(hash2,'crypto.createHmac: "algorithm"');let secret=secretOf(
key,'crypto.createHmac: "key"',read("crypto.createHmac",ifObject(options),{encoding}).encoding).slice();
return new Hmac(hash2,run("hmac",{hash:hash2},secret),secret)}function hash(algorithm,data,options){
let given=typeof options=="string"?{outputEncoding:options}:options,{outputEncoding="hex"}=read("cry\
pto.hash",given,{outputEncoding:encoding});return createHash(algorithm,given).update(data).digest(outputEncoding)}
var curves={"P-256":"prime256v1","P-384":"secp384r1","P-521":"secp521r1"},incompatible=(label,why)=>core.
fail(Error,"ERR_CRYPTO_INCOMPATIBLE_KEY_OPTIONS",`${label} ${why}`);function cipher(value,label){let found=/^aes(?:-(128|192|256)-cbc|(128|192|256))$/i.
exec(string(value,label));if(!found)throw unavailable(`${label} with the value ${JSON.stringify(value)}`,
"use aes-128-cbc, aes-192-cbc or aes-256-cbc");return Number(found[1]??found[2])}var passphraseIn=encoding2=>(value,label)=>bytes(
value,label,encoding2).toBase64();function exportOptions(operation,given,visibility,keyType){let types=visibility===
"private"?["pkcs8","pkcs1","sec1"]:["spki","pkcs1"],{format="pem"}=read(operation,given,{format:oneOf(
"pem","der","jwk")}),{type=types[0]}=format==="jwk"?{}:read(operation,given,{type:oneOf(...types)}),
needed={pkcs1:"rsa",sec1:"ec"}[type]??keyType;if(keyType!==needed)throw incompatible(labelOf(operation,
"type"),`can be ${type} only for keys of the type ${needed}`);let params={format:format==="jwk"?format:
type,pem:format==="pem"};if(visibility==="public")return params;let{encoding:from}=read(operation,given,
{encoding}),{cipher:bits,passphrase}=read(operation,given,{cipher,passphrase:passphraseIn(from)});if(bits===
void 0&&passphrase===void 0)return params;if(format==="jwk"||format==="der"&&type!=="pkcs8")throw incompatible(
labelOf(operation,"passphrase"),"needs the format pem, or der with the type pkcs8");if(bits===void 0)
throw wrongValue(labelOf(operation,"cipher"),'set with "passphrase"',void 0);if(passphrase===void 0)
throw wrongValue(labelOf(operation,"passphrase"),'set with "cipher"',void 0);return{...params,bits,passphrase}}
var derOf=key=>Uint8Array.fromBase64(inner(key).der),exported=(key,params)=>params.format==="jwk"?toJWK(
inner(key)):encode(run("export",params,derOf(key)),params.pem?"utf8":"buffer"),inner,KeyObject=class _KeyObject{#type;#data;constructor(type,data){
if(!["secret","public","private"].includes(type))throw core.fail(TypeError,"ERR_INVALID_ARG_VALUE",`\
The argument 'type' is invalid. Received ${type}`);this.#data=data,this.#type=type}static{inner=key=>key.#data}static from(key){
return new _KeyObject(key.type,dataOf(key))}get[Symbol.toStringTag](){return"KeyObject"}get type(){return this.#type}get symmetricKeySize(){
return this.type==="secret"?this.#data.length:void 0}get asymmetricKeyType(){return this.type==="sec\
ret"?void 0:this.#data.type}get asymmetricKeyDetails(){if(this.type==="secret")return;let{type,bits,
e,curve}=this.#data;return type==="rsa"?{modulusLength:bits,publicExponent:BigInt(e)}:type==="ec"?{namedCurve:curves[curve]}:
{}}export(options){if(this.type!=="secret")return exported(this,exportOptions("key.export",options,this.
type,this.asymmetricKeyType));let{format}=read("key.export of a secret key",options,{format:oneOf("b\
uffer","jwk"),cipher:unsupported,passphrase:unsupported});return format==="jwk"?{kty:"oct",k:this.#data.
toBase64({alphabet:"base64url",omitPadding:!0})}:Buffer.from(this.#data)}equals(other){if(!(other instanceof
_KeyObject))throw wrongType('key.equals: "otherKeyObject"',"a KeyObject",other);let raw=key=>key.type===
"secret"?inner(key):derOf(key);return this.type===other.type&&raw(this).length===raw(other).length&&
timingSafeEqual(raw(this),raw(other))}},isKey=key=>key instanceof KeyObject||key instanceof CryptoKey,
keyObject=key=>key instanceof KeyObject?key:KeyObject.from(key),wrongKey=(key,wanted)=>core.fail(TypeError,
"ERR_CRYPTO_INVALID_KEY_OBJECT_TYPE",`Invalid key object type ${key.type}, expected ${wanted}.`);function secretOf(key,label,encoding2){
if(!isKey(key))return bytes(key,label,encoding2);if(key.type!=="secret")throw wrongKey(key,"secret");
return inner(keyObject(key))}var createSecretKey=(key,encoding2)=>new KeyObject("secret",bytes(key,'\
crypto.createSecretKey: "key"',encoding2).slice()),described=data=>new KeyObject(data.private?"priva\
te":"public",data),withOptions=key=>typeof key!="object"||key===null||isKey(key)||isBytes(key)?{key}:
key;function parse(operation,given,wantPrivate){let options=withOptions(given),{key}=options;if(isKey(
key))return keyObject(key);let{format="pem",encoding:from}=read(operation,options,{format:oneOf("pem",
"der","jwk"),encoding});if(format==="jwk")return described(run("import",{format},host.encode(JSON.stringify(
key),"utf8")));let{type,passphrase}=read(operation,options,{type:format==="der"?required(oneOf("pkcs\
8","spki","pkcs1","sec1")):hint,passphrase:passphraseIn(from)});return described(run("parse",{format:type,
passphrase,private:wantPrivate},bytes(key,labelOf(operation,"key"),from)))}function privateKeyOf(operation,key){
let found=parse(operation,key,!0);if(found.type!=="private")throw wrongKey(found,"private");return found}
function publicKeyOf(operation,key){let found=parse(operation,key,!1);if(found.type==="secret")throw wrongKey(
found,"private or public");return found.type==="public"?found:described(run("public",{},derOf(found)))}
var constants={RSA_PKCS1_PADDING:1,RSA_NO_PADDING:3,RSA_PKCS1_OAEP_PADDING:4,RSA_X931_PADDING:5,RSA_PKCS1_PSS_PADDING:6,
RSA_PSS_SALTLEN_DIGEST:-1,RSA_PSS_SALTLEN_AUTO:-2,RSA_PSS_SALTLEN_MAX_SIGN:-2};function signing(operation,algorithm,key,options){
let type=key.asymmetricKeyType,hash2=digest(algorithm??"sha256",labelOf(operation,"algorithm"));if(type===
"ed25519"&&(algorithm??null)!==null)throw wrongValue(labelOf(operation,"algorithm"),"null for an Ed2\
5519 key, which has its own hash",algorithm);let{padding,saltLength=constants.RSA_PSS_SALTLEN_AUTO,dsaEncoding}=read(
operation,withOptions(options),{padding:type==="rsa"?oneOf(constants.RSA_PKCS1_PADDING,constants.RSA_PKCS1_PSS_PADDING):
integer(0),saltLength:integer(-2,2**31-1),dsaEncoding:oneOf("der","ieee-p1363"),context:unsupported});
return{hash:hash2,pss:padding===constants.RSA_PKCS1_PSS_PADDING,salt:saltLength,der:dsaEncoding!=="i\
eee-p1363"}}function sign(algorithm,data,key,done){let found=privateKeyOf("crypto.sign",key),args=[signing(
"crypto.sign",algorithm,found,key),derOf(found),bytes(data,'crypto.sign: "data"')];return deliver("c\
rypto.sign",done,()=>encode(run("sign",...args)))}function verify(algorithm,data,key,signature,done){
let found=publicKeyOf("crypto.verify",key),args=[signing("crypto.verify",algorithm,found,key),derOf(
found),bytes(data,'crypto.verify: "data"'),bytes(signature,'crypto.verify: "signature"')];return deliver(
"crypto.verify",done,()=>run("verify",...args))}var Signer=class{#hash;#encoding;#parts=[];constructor(hash2,options){
let operation=`crypto.create${new.target.name}`;this.#hash=digest(hash2,labelOf(operation,"algorithm")),
this.#encoding=read(operation,ifObject(options),{defaultEncoding:encoding,highWaterMark:hint,signal:unsupported}).
defaultEncoding}update(data,encoding2){return this.#parts.push(bytes(data,'update: "data"',encoding2).
slice()),this}write(data,encoding2,done=encoding2){return this.update(data,typeof encoding2=="string"?
encoding2:this.#encoding),typeof done=="function"&&queueMicrotask(done),!0}end(...args){return typeof args.
at(-1)=="function"&&queueMicrotask(args.pop()),(args[0]??null)!==null&&this.write(...args),this}all(){
return[this.#hash,Buffer.concat(this.#parts)]}},Sign=class extends Signer{sign(key,encoding2){return encode(
sign(...this.all(),key),encoding2)}},Verify=class extends Signer{verify(key,signature,encoding2){return verify(
...this.all(),key,bytes(signature,'verify: "signature"',encoding2))}},keyOptions={rsa:{modulusLength:required(
integer(0,2**32-1)),publicExponent:integer(3,2**31-1)},ec:{namedCurve:required((value,label)=>Object.
keys(curves).find(name=>curves[name]===value)??string(value,label)),paramEncoding:oneOf("named")},ed25519:{},
x25519:{}};function pair(operation,type,options){oneOf(...Object.keys(keyOptions))(type,labelOf(operation,
"type"));let encodingOf=visibility=>value=>exportOptions(`${operation}: ${visibility}KeyEncoding`,value,
visibility,type),how=read(operation,options,{...keyOptions[type],publicKeyEncoding:encodingOf("publi\
c"),privateKeyEncoding:encodingOf("private")}),encoded=(key,params)=>params?exported(key,params):key,
finish=made=>({publicKey:encoded(publicKeyOf(operation,described(made)),how.publicKeyEncoding),privateKey:encoded(
described(made),how.privateKeyEncoding)});return[{key:type,bits:how.modulusLength,exponent:how.publicExponent,
curve:how.namedCurve},finish]}function generateKeyPairSync(type,options){let[params,finish]=pair("cr\
ypto.generateKeyPairSync",type,options);return finish(run("generate",params))}function generateKeyPair(type,...rest){
let done=doneOf("crypto.generateKeyPair",rest.pop()),[params,finish]=pair("crypto.generateKeyPair",type,
rest[0]);settle(later("generate",params).then(made=>Object.values(finish(made))),done)}promisedAs(generateKeyPair,
"publicKey","privateKey");var size=max=>(value,label)=>integer(0,max)(typeof value=="number"?Math.trunc(
value):value,label);function randomBytes(n,done){let out=Buffer.alloc(size(2147483647)(n,'crypto.ran\
domBytes: "size"'));return deliver("crypto.randomBytes",done,()=>fill(out))}function fill(part){for(let i=0;i<
part.length;i+=65536)crypto.getRandomValues(part.subarray(i,i+65536));return part}function randomFillSync(target,offset=0,count=void 0){
let all=view(target,'crypto.randomFill: "buffer"'),element=target.BYTES_PER_ELEMENT??1,start=size(all.
length/element)(offset,'crypto.randomFill: "offset"'),left=all.length/element-start;return fill(all.
subarray(start*element,(start+size(left)(count??left,'crypto.randomFill: "size"'))*element)),target}
function randomFill(target,...rest){let done=doneOf("crypto.randomFill",rest.pop());randomFillSync(target,
...rest),deliver("crypto.randomFill",done,()=>target)}function randomInt(min,max,done){(max===void 0||
typeof max=="function")&&([min,max,done]=[0,min,max]),integer(Number.MIN_SAFE_INTEGER)(min,'crypto.r\
andomInt: "min"');let range=integer(min+1,Math.min(min+2**48-1,Number.MAX_SAFE_INTEGER))(max,'crypto\
.randomInt: "max"')-min,limit=2**48-2**48%range,n;do n=randomBytes(6).readUIntBE(0,6);while(n>=limit);
return deliver("crypto.randomInt",done,()=>min+n%range)}function timingSafeEqual(a,b){if([a,b]=[bytes(
a,'crypto.timingSafeEqual: "buf1"'),bytes(b,'crypto.timingSafeEqual: "buf2"')],a.length!==b.length)throw core.
fail(RangeError,"ERR_CRYPTO_TIMING_SAFE_EQUAL_LENGTH","Input buffers must have the same byte length");
return host.timingSafeEqual(a,b)}var input=required(bytes),keylen=required(integer(0,2**31-1));function pbkdf2Args(password,salt,iterations,length,hash2){
let a=read("crypto.pbkdf2",{password,salt,iterations,keylen:length,digest:hash2},{password:input,salt:input,
iterations:required(integer(1,2147483647)),keylen,digest});return["pbkdf2",{hash:hash2,iterations,length},
a.password,a.salt]}function hkdfArgs(hash2,ikm,salt,info,length){let a=read("crypto.hkdf",{digest:hash2,
ikm,salt,info,keylen:length},{digest,ikm:required(secretOf),salt:input,info:input,keylen});return["h\
kdf",{hash:hash2,length},a.ikm,a.salt,a.info]}function pbkdf2(...args){let done=doneOf("crypto.pbkdf\
2",args.pop());settle(later(...pbkdf2Args(...args)).then(key=>[encode(key)]),done)}function hkdf(...given){
let done=doneOf("crypto.hkdf",given.pop()),args=hkdfArgs(...given);deliver("crypto.hkdf",done,()=>run(
...args).buffer)}module.exports={createHash,createHmac,Hash,Hmac,hash,getHashes:()=>Object.keys(hashes),
getCurves:()=>Object.values(curves),KeyObject,createSecretKey,generateKeyPair,generateKeyPairSync,createPrivateKey:key=>privateKeyOf(
"crypto.createPrivateKey",key),createPublicKey:key=>publicKeyOf("crypto.createPublicKey",key),createSign:(hash2,options)=>new Sign(
hash2,options),createVerify:(hash2,options)=>new Verify(hash2,options),Sign,Verify,sign,verify,pbkdf2,
pbkdf2Sync:(...args)=>encode(run(...pbkdf2Args(...args))),hkdf,hkdfSync:(...args)=>run(...hkdfArgs(...args)).
buffer,randomBytes,randomFill,randomFillSync,randomInt,timingSafeEqual,constants,randomUUID:crypto.randomUUID,
getRandomValues:crypto.getRandomValues,webcrypto:globalThis.crypto,subtle};
return module.exports})
