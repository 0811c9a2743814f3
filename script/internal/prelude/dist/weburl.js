(function(host,core){"use strict";var module={exports:{}},exports=module.exports,require=core.module;var __getOwnPropNames=Object.getOwnPropertyNames;var __commonJS=(cb,mod)=>function(){try{return mod||(0,cb[__getOwnPropNames(cb)[0]])((mod={exports:{}}).
exports,mod),mod.exports}catch(e){throw mod=0,e}};var require_lib=__commonJS({"node_modules/webidl-conversions/lib/index.js"(exports2){"use strict";function makeException(ErrorType,message,options){
return options.globals&&(ErrorType=options.globals[ErrorType.name]),new ErrorType(`${options.context?
options.context:"Value"} ${message}.`)}function toNumber(value,options){if(typeof value=="bigint")throw makeException(
TypeError,"is a BigInt which cannot be converted to a number",options);return options.globals?options.
globals.Number(value):Number(value)}function evenRound(x){return x>0&&x%1===.5&&(x&1)===0||x<0&&x%1===
-.5&&(x&1)===1?censorNegativeZero(Math.floor(x)):censorNegativeZero(Math.round(x))}function integerPart(n){
return censorNegativeZero(Math.trunc(n))}function sign(x){return x<0?-1:1}function modulo(x,y){let signMightNotMatch=x%
y;return sign(y)!==sign(signMightNotMatch)?signMightNotMatch+y:signMightNotMatch}function censorNegativeZero(x){
return x===0?0:x}function createIntegerConversion(bitLength,{unsigned}){let lowerBound,upperBound;unsigned?
(lowerBound=0,upperBound=2**bitLength-1):(lowerBound=-(2**(bitLength-1)),upperBound=2**(bitLength-1)-
1);let twoToTheBitLength=2**bitLength,twoToOneLessThanTheBitLength=2**(bitLength-1);return(value,options={})=>{
let x=toNumber(value,options);if(x=censorNegativeZero(x),options.enforceRange){if(!Number.isFinite(x))
throw makeException(TypeError,"is not a finite number",options);if(x=integerPart(x),x<lowerBound||x>
upperBound)throw makeException(TypeError,`is outside the accepted range of ${lowerBound} to ${upperBound}\
, inclusive`,options);return x}return!Number.isNaN(x)&&options.clamp?(x=Math.min(Math.max(x,lowerBound),
upperBound),x=evenRound(x),x):!Number.isFinite(x)||x===0?0:(x=integerPart(x),x>=lowerBound&&x<=upperBound?
x:(x=modulo(x,twoToTheBitLength),!unsigned&&x>=twoToOneLessThanTheBitLength?x-twoToTheBitLength:x))}}
function createLongLongConversion(bitLength,{unsigned}){let upperBound=Number.MAX_SAFE_INTEGER,lowerBound=unsigned?
0:Number.MIN_SAFE_INTEGER,asBigIntN=unsigned?BigInt.asUintN:BigInt.asIntN;return(value,options={})=>{
let x=toNumber(value,options);if(x=censorNegativeZero(x),options.enforceRange){if(!Number.isFinite(x))
throw makeException(TypeError,"is not a finite number",options);if(x=integerPart(x),x<lowerBound||x>
upperBound)throw makeException(TypeError,`is outside the accepted range of ${lowerBound} to ${upperBound}\
, inclusive`,options);return x}if(!Number.isNaN(x)&&options.clamp)return x=Math.min(Math.max(x,lowerBound),
upperBound),x=evenRound(x),x;if(!Number.isFinite(x)||x===0)return 0;let xBigInt=BigInt(integerPart(x));
return xBigInt=asBigIntN(bitLength,xBigInt),Number(xBigInt)}}exports2.any=value=>value;exports2.undefined=
()=>{};exports2.boolean=value=>!!value;exports2.byte=createIntegerConversion(8,{unsigned:!1});exports2.
octet=createIntegerConversion(8,{unsigned:!0});exports2.short=createIntegerConversion(16,{unsigned:!1});
exports2["unsigned short"]=createIntegerConversion(16,{unsigned:!0});exports2.long=createIntegerConversion(
32,{unsigned:!1});exports2["unsigned long"]=createIntegerConversion(32,{unsigned:!0});exports2["long\
 long"]=createLongLongConversion(64,{unsigned:!1});exports2["unsigned long long"]=createLongLongConversion(
64,{unsigned:!0});exports2.double=(value,options={})=>{let x=toNumber(value,options);if(!Number.isFinite(
x))throw makeException(TypeError,"is not a finite floating-point value",options);return x};exports2["\
unrestricted double"]=(value,options={})=>toNumber(value,options);exports2.float=(value,options={})=>{
let x=toNumber(value,options);if(!Number.isFinite(x))throw makeException(TypeError,"is not a finite \
floating-point value",options);if(Object.is(x,-0))return x;let y=Math.fround(x);if(!Number.isFinite(
y))throw makeException(TypeError,"is outside the range of a single-precision floating-point value",options);
return y};exports2["unrestricted float"]=(value,options={})=>{let x=toNumber(value,options);return isNaN(
x)||Object.is(x,-0)?x:Math.fround(x)};exports2.DOMString=(value,options={})=>{if(options.treatNullAsEmptyString&&
value===null)return"";if(typeof value=="symbol")throw makeException(TypeError,"is a symbol, which ca\
nnot be converted to a string",options);return(options.globals?options.globals.String:String)(value)};
exports2.ByteString=(value,options={})=>{let x=exports2.DOMString(value,options);if(/[^\x00-\xFF]/.test(
x))throw makeException(TypeError,"is not a valid ByteString",options);return x};exports2.USVString=(value,options={})=>exports2.
DOMString(value,options).toWellFormed();exports2.object=(value,options={})=>{if(value===null||typeof value!=
"object"&&typeof value!="function")throw makeException(TypeError,"is not an object",options);return value};
var abByteLengthGetter=Object.getOwnPropertyDescriptor(ArrayBuffer.prototype,"byteLength").get,sabByteLengthGetter=Object.
getOwnPropertyDescriptor(SharedArrayBuffer.prototype,"byteLength").get;function isNonSharedArrayBuffer(value){
try{return abByteLengthGetter.call(value),!0}catch{return!1}}function isSharedArrayBuffer(value){try{
return sabByteLengthGetter.call(value),!0}catch{return!1}}var abResizableGetter=Object.getOwnPropertyDescriptor(
ArrayBuffer.prototype,"resizable").get,sabGrowableGetter=Object.getOwnPropertyDescriptor(SharedArrayBuffer.
prototype,"growable").get;function isNonSharedArrayBufferResizable(value){try{return abResizableGetter.
call(value)}catch{return!1}}function isSharedArrayBufferGrowable(value){try{return sabGrowableGetter.
call(value)}catch{return!1}}function isArrayBufferDetached(value){try{return new Uint8Array(value),!1}catch{
return!0}}exports2.ArrayBuffer=(value,options={})=>{if(!isNonSharedArrayBuffer(value))throw makeException(
TypeError,"is not an ArrayBuffer",options);if(!options.allowResizable&&isNonSharedArrayBufferResizable(
value))throw makeException(TypeError,"is a resizable ArrayBuffer",options);if(isArrayBufferDetached(
value))throw makeException(TypeError,"is a detached ArrayBuffer",options);return value};exports2.SharedArrayBuffer=
(value,options={})=>{if(!isSharedArrayBuffer(value))throw makeException(TypeError,"is not a SharedAr\
rayBuffer",options);if(!options.allowResizable&&isSharedArrayBufferGrowable(value))throw makeException(
TypeError,"is a growable SharedArrayBuffer",options);return value};var dvByteLengthGetter=Object.getOwnPropertyDescriptor(
DataView.prototype,"byteLength").get;exports2.DataView=(value,options={})=>{try{dvByteLengthGetter.call(
value)}catch{throw makeException(TypeError,"is not a DataView",options)}return exports2.ArrayBufferView(
value,options)};var typedArrayNameGetter=Object.getOwnPropertyDescriptor(Object.getPrototypeOf(Uint8Array).
prototype,Symbol.toStringTag).get;[Int8Array,Int16Array,Int32Array,Uint8Array,Uint16Array,Uint32Array,
Uint8ClampedArray,Float32Array,Float64Array].forEach(func=>{let{name}=func,article=/^[AEIOU]/u.test(
name)?"an":"a";exports2[name]=(value,options={})=>{if(!ArrayBuffer.isView(value)||typedArrayNameGetter.
call(value)!==name)throw makeException(TypeError,`is not ${article} ${name} object`,options);return exports2.
ArrayBufferView(value,options)}});exports2.ArrayBufferView=(value,options={})=>{if(!ArrayBuffer.isView(
value))throw makeException(TypeError,"is not a view on an ArrayBuffer or SharedArrayBuffer",options);
if(!options.allowShared&&isSharedArrayBuffer(value.buffer))throw makeException(TypeError,"is a view \
on a SharedArrayBuffer, which is not allowed",options);if(!options.allowResizable){if(isNonSharedArrayBufferResizable(
value.buffer))throw makeException(TypeError,"is a view on a resizable ArrayBuffer, which is not allo\
wed",options);if(isSharedArrayBufferGrowable(value.buffer))throw makeException(TypeError,"is a view \
on a growable SharedArrayBuffer, which is not allowed",options)}if(isArrayBufferDetached(value.buffer))
throw makeException(TypeError,"is a view on a detached ArrayBuffer",options);return value};exports2.
BufferSource=(value,options={})=>{if(ArrayBuffer.isView(value))return exports2.ArrayBufferView(value,
options);if(isNonSharedArrayBuffer(value))return exports2.ArrayBuffer(value,options);if(options.allowShared&&
isSharedArrayBuffer(value))return exports2.SharedArrayBuffer(value,options);throw options.allowShared?
makeException(TypeError,"is not an ArrayBuffer, SharedArrayBuffer, or a view on one",options):makeException(
TypeError,"is not an ArrayBuffer or a view on one",options)};exports2.DOMTimeStamp=exports2["unsigne\
d long long"]}});var require_webidl2js_internals=__commonJS({"node_modules/whatwg-url/lib/webidl2js-internals.js"(exports2,module2){
"use strict";var conversions=require_lib();function isObject(value){return typeof value=="object"&&value!==
null||typeof value=="function"}var call=Function.call.bind(Function.call);function define(target,source){
for(let key of Reflect.ownKeys(source)){let descriptor=Reflect.getOwnPropertyDescriptor(source,key);
if(descriptor&&!Reflect.defineProperty(target,key,descriptor))throw new TypeError(`Cannot redefine p\
roperty: ${String(key)}`)}}var enumerableDescriptor={enumerable:!0};function makeEnumerable(target,names){
for(let i=0;i<names.length;++i)Object.defineProperty(target,names[i],enumerableDescriptor)}function newObjectInRealm(globalObject,object){
let ctorRegistry=initCtorRegistry(globalObject);return Object.defineProperties(Object.create(ctorRegistry["\
%Object.prototype%"]),Object.getOwnPropertyDescriptors(object))}var wrapperSymbol=Symbol("wrapper"),
sameObjectCaches=Symbol("SameObject caches"),ctorRegistrySymbol=Symbol.for("[webidl2js] constructor \
registry"),AsyncIteratorPrototype=Object.getPrototypeOf(Object.getPrototypeOf(async function*(){}).prototype);
function initCtorRegistry(globalObject){if(Object.hasOwn(globalObject,ctorRegistrySymbol))return globalObject[ctorRegistrySymbol];
let ctorRegistry=Object.create(null);ctorRegistry["%Object.prototype%"]=globalObject.Object.prototype,
ctorRegistry["%Array.prototype%"]=globalObject.Array.prototype,ctorRegistry["%IteratorPrototype%"]=Object.
getPrototypeOf(Object.getPrototypeOf(new globalObject.Array()[Symbol.iterator]()));try{ctorRegistry["\
%AsyncIteratorPrototype%"]=Object.getPrototypeOf(Object.getPrototypeOf(globalObject.eval("(async fun\
ction* () {})").prototype))}catch{ctorRegistry["%AsyncIteratorPrototype%"]=AsyncIteratorPrototype}return globalObject[ctorRegistrySymbol]=
ctorRegistry,ctorRegistry}function getSameObject(wrapper,prop,creator){return wrapper[sameObjectCaches]||
(wrapper[sameObjectCaches]=Object.create(null)),prop in wrapper[sameObjectCaches]||(wrapper[sameObjectCaches][prop]=
creator()),wrapper[sameObjectCaches][prop]}function createInterfaceDescriptor(getParent){let descriptor={
get inclusiveInheritedInterfaces(){let interfaces=getParent?[...getParent().inclusiveInheritedInterfaces,
descriptor]:[descriptor];return Object.defineProperties(descriptor,{inclusiveInheritedInterfaces:{value:interfaces},
inheritanceDepth:{value:interfaces.length-1}}),interfaces},get inheritanceDepth(){return descriptor.
inclusiveInheritedInterfaces.length-1}};return descriptor}var ReturnValue=class{constructor(value){return value}},
WrapperData=class _WrapperData extends ReturnValue{#impl;#interfaceDescriptor;constructor(wrapper,impl,interfaceDescriptor){
super(wrapper),this.#impl=impl,this.#interfaceDescriptor=interfaceDescriptor}static registerWrapper(wrapper,impl,interfaceDescriptor){
return new _WrapperData(wrapper,impl,interfaceDescriptor)}static implForWrapper(wrapper){return!isObject(
wrapper)||!(#impl in wrapper)?null:wrapper.#impl}static implForWrapperWithInterface(wrapper,interfaceDescriptor){
return!isObject(wrapper)||!(#impl in wrapper)||wrapper.#interfaceDescriptor?.inclusiveInheritedInterfaces[interfaceDescriptor.
inheritanceDepth]!==interfaceDescriptor?null:wrapper.#impl}},{registerWrapper,implForWrapper,implForWrapperWithInterface}=WrapperData;
function requireImplForWrapper(wrapper,interfaceDescriptor,globalObject,interfaceName,context){let impl=implForWrapperWithInterface(
wrapper,interfaceDescriptor);if(impl===null)throw new globalObject.TypeError(`'${context}' called on\
 an object that is not a valid instance of ${interfaceName}.`);return impl}function wrapperForImpl(impl){
return impl?.[wrapperSymbol]??null}function tryWrapperForImpl(impl){let wrapper=wrapperForImpl(impl);
return wrapper!==null?wrapper:impl}function tryImplForWrapper(wrapper){let impl=implForWrapper(wrapper);
return impl!==null?impl:wrapper}var iterInternalSymbol=Symbol("internal");function isArrayIndexPropName(P){
if(typeof P!="string")return!1;let i=P>>>0;if(i===2**32-1)return!1;let s=`${i}`;return P===s}function createObservableArraySymbolFactory(algorithm){
let symbols=new Map;return name=>(symbols.has(name)||symbols.set(name,Symbol(`${name} observable arr\
ay ${algorithm}`)),symbols.get(name))}var observableArraySet=createObservableArraySymbolFactory("set"),
observableArrayDelete=createObservableArraySymbolFactory("delete"),observableArrays=new WeakMap,ObservableArrayHandler=class{#backingList;constructor(impl,globalObject,name,convert){
this.impl=impl,this.globalObject=globalObject,this.name=name,this.convert=convert,this.setSymbol=observableArraySet(
name),this.deleteSymbol=observableArrayDelete(name);let target=Object.setPrototypeOf([],initCtorRegistry(
globalObject)["%Array.prototype%"]);this.proxy=new Proxy(target,this)}get backingList(){return this.#backingList??=
this.impl[this.name],this.#backingList}defineProperty(target,property,descriptor){return property===
"length"?isAccessorDescriptor(descriptor)||descriptor.configurable===!0||descriptor.enumerable===!0||
descriptor.writable===!1?!1:Object.hasOwn(descriptor,"value")?this.setLength(descriptor.value):!0:isArrayIndexPropName(
property)?isAccessorDescriptor(descriptor)||descriptor.configurable===!1||descriptor.enumerable===!1||
descriptor.writable===!1?!1:Object.hasOwn(descriptor,"value")?this.setIndexedValue(property,descriptor.
value):!0:Reflect.defineProperty(target,property,descriptor)}deleteProperty(target,property){if(property===
"length")return!1;if(isArrayIndexPropName(property)){let list=this.backingList,index=Number(property);
return index!==list.length-1?!1:(this.impl[this.deleteSymbol]?.(list[index],index),list.pop(),!0)}return Reflect.
deleteProperty(target,property)}get(target,property,receiver){if(property==="length")return this.backingList.
length;if(isArrayIndexPropName(property)){let list=this.backingList,index=Number(property);return index<
list.length?tryWrapperForImpl(list[index]):void 0}return Reflect.get(target,property,receiver)}getOwnPropertyDescriptor(target,property){
if(property==="length")return{value:this.backingList.length,writable:!0,enumerable:!1,configurable:!1};
if(isArrayIndexPropName(property)){let list=this.backingList,index=Number(property);return index>=list.
length?void 0:{value:tryWrapperForImpl(list[index]),writable:!0,enumerable:!0,configurable:!0}}return Reflect.
getOwnPropertyDescriptor(target,property)}has(target,property){return property==="length"?!0:isArrayIndexPropName(
property)?Number(property)<this.backingList.length:Reflect.has(target,property)}ownKeys(target){let keys=[],
{length}=this.backingList;for(let index=0;index<length;++index)keys.push(String(index));return keys.
concat(Reflect.ownKeys(target))}preventExtensions(){return!1}set(target,property,value,receiver){return property===
"length"?this.setLength(value):isArrayIndexPropName(property)?this.setIndexedValue(property,value):Reflect.
set(target,property,value,receiver)}setLength(value){let options={globals:this.globalObject},uint32Len=conversions["\
unsigned long"](value,options),numberLen=conversions["unrestricted double"](value,options);if(uint32Len!==
numberLen)throw new this.globalObject.RangeError("Invalid array length");let list=this.backingList;if(uint32Len>
list.length)return!1;for(let index=list.length-1;index>=uint32Len;--index)this.impl[this.deleteSymbol]?.(
list[index],index),list.pop();return!0}setIndexedValue(property,value){let list=this.backingList,oldLen=list.
length,index=Number(property);if(index>oldLen)return!1;let idlValue=this.convert(value);return index<
oldLen&&this.impl[this.deleteSymbol]?.(list[index],index),this.impl[this.setSymbol]?.(idlValue,index),
index===oldLen?list.push(idlValue):list[index]=idlValue,!0}replace(values){this.setLength(0);let index=0;
for(let value of values)this.impl[this.setSymbol]?.(value,index),this.backingList.push(value),++index}};
Object.setPrototypeOf(ObservableArrayHandler.prototype,null);function initObservableArray(impl,globalObject,name,convert){
observableArrays.has(impl)||observableArrays.set(impl,new Map),observableArrays.get(impl).set(name,new ObservableArrayHandler(
impl,globalObject,name,convert))}function getObservableArray(impl,name){return observableArrays.get(
impl).get(name).proxy}function setObservableArray(impl,name,values){observableArrays.get(impl).get(name).
replace(values)}var arrayBufferByteLengthGetter=Object.getOwnPropertyDescriptor(ArrayBuffer.prototype,
"byteLength").get;function isArrayBuffer(value){try{return arrayBufferByteLengthGetter.call(value),!0}catch{
return!1}}var sharedArrayBufferByteLengthGetter=Object.getOwnPropertyDescriptor(SharedArrayBuffer.prototype,
"byteLength").get;function isSharedArrayBuffer(value){try{return sharedArrayBufferByteLengthGetter.call(
value),!0}catch{return!1}}function iteratorResult([key,value],kind){let result;switch(kind){case"key":
result=key;break;case"value":result=value;break;case"key+value":result=[key,value];break}return{value:result,
done:!1}}function ordinarySetWithOwnDescriptor(target,property,value,receiver,ownDesc){if(ownDesc===
void 0){let parent=Reflect.getPrototypeOf(target);if(parent!==null)return Reflect.set(parent,property,
value,receiver);ownDesc={writable:!0,enumerable:!0,configurable:!0,value:void 0}}if(isDataDescriptor(
ownDesc)){if(!ownDesc.writable||!isObject(receiver))return!1;let existingDesc=Reflect.getOwnPropertyDescriptor(
receiver,property);return existingDesc!==void 0?isAccessorDescriptor(existingDesc)||existingDesc.writable===
!1?!1:Reflect.defineProperty(receiver,property,{value}):Reflect.defineProperty(receiver,property,{value,
writable:!0,enumerable:!0,configurable:!0})}let setter=ownDesc.set;return setter===void 0?!1:(call(setter,
receiver,value),!0)}function isDataDescriptor(desc){return Object.hasOwn(desc,"value")||Object.hasOwn(
desc,"writable")}function isAccessorDescriptor(desc){return Object.hasOwn(desc,"get")||Object.hasOwn(
desc,"set")}function getMethod(globalObject,value,property,errPrefix="The provided value"){let func=value[property];
if(func!=null){if(typeof func!="function")throw new globalObject.TypeError(`${errPrefix}'s ${String(
property)} property is not a function.`);return func}}function tryConvertSequence(globalObject,object,itemConverter,errPrefix){
let method=getMethod(globalObject,object,Symbol.iterator,errPrefix);if(method===void 0)return;let iterator=call(
method,object);if(!isObject(iterator))throw new globalObject.TypeError(`${errPrefix} did not provide\
 a valid iterator.`);let next=getMethod(globalObject,iterator,"next",errPrefix);if(next===void 0)throw new globalObject.
TypeError(`${errPrefix}'s iterator has no next method.`);let sequence=[];for(;;){let result=call(next,
iterator);if(!isObject(result))throw new globalObject.TypeError(`${errPrefix}'s iterator result is n\
ot an object.`);if(result.done)return sequence;sequence.push(itemConverter(result.value))}}function createAsyncFromSyncIterator(syncIterator){
let syncIterable={[Symbol.iterator]:()=>syncIterator};return(async function*(){return yield*syncIterable})()}
function convertAsyncSequence(globalObject,object,itemConverter,errPrefix="The provided value"){if(!isObject(
object))throw new globalObject.TypeError(`${errPrefix} is not an object.`);let sequence=tryConvertAsyncSequence(
globalObject,object,itemConverter,errPrefix);if(sequence===void 0)throw new globalObject.TypeError(`${errPrefix}\
 is not an async iterable object.`);return sequence}function tryConvertAsyncSequence(globalObject,object,itemConverter,errPrefix){
let method=getMethod(globalObject,object,Symbol.asyncIterator,errPrefix),type="async";if(method===void 0){
if(method=getMethod(globalObject,object,Symbol.iterator,errPrefix),method===void 0)return;type="sync"}
return{object,method,type,[wrapperSymbol]:object,[Symbol.asyncIterator](){return openAsyncSequence(globalObject,
object,method,type,itemConverter,`${errPrefix}'s iterator`)}}}function openAsyncSequence(globalObject,object,method,type,itemConverter,errPrefix){
let iterator=call(method,object);if(!isObject(iterator))throw new globalObject.TypeError(`${errPrefix}\
's method must return an object`);type==="sync"&&(iterator=createAsyncFromSyncIterator(iterator));let nextMethod=iterator.
next;return{async next(){let nextResult=await call(nextMethod,iterator);if(!isObject(nextResult))throw new globalObject.
TypeError(`${errPrefix}'s next method must return an object`);let{done,value}=nextResult;return done?
{done:!0,value:void 0}:{done:!1,value:itemConverter(value)}},async return(reason){let returnMethod=getMethod(
globalObject,iterator,"return",errPrefix);if(returnMethod===void 0)return{done:!0,value:void 0};let returnResult=await call(
returnMethod,iterator,reason);if(!isObject(returnResult))throw new globalObject.TypeError(`${errPrefix}\
's return method must return an object`);return{done:!0,value:void 0}},[Symbol.asyncIterator](){return this}}}
var supportsPropertyIndex=Symbol("supports property index"),supportedPropertyIndices=Symbol("support\
ed property indices"),supportsPropertyName=Symbol("supports property name"),supportedPropertyNames=Symbol(
"supported property names"),indexedGet=Symbol("indexed property get"),indexedSetNew=Symbol("indexed \
property set new"),indexedSetExisting=Symbol("indexed property set existing"),namedGet=Symbol("named\
 property get"),namedSetNew=Symbol("named property set new"),namedSetExisting=Symbol("named property\
 set existing"),namedDelete=Symbol("named property delete"),asyncIteratorNext=Symbol("async iterator\
 get the next iteration result"),asyncIteratorReturn=Symbol("async iterator return steps"),asyncIteratorInit=Symbol(
"async iterator initialization steps"),asyncIteratorEOI=Symbol("async iterator end of iteration");module2.
exports=exports2={isObject,define,makeEnumerable,newObjectInRealm,wrapperSymbol,createInterfaceDescriptor,
registerWrapper,getSameObject,ctorRegistrySymbol,initCtorRegistry,wrapperForImpl,implForWrapper,implForWrapperWithInterface,
requireImplForWrapper,tryWrapperForImpl,tryImplForWrapper,iterInternalSymbol,isArrayBuffer,isSharedArrayBuffer,
isArrayIndexPropName,observableArraySet,observableArrayDelete,initObservableArray,getObservableArray,
setObservableArray,getMethod,tryConvertSequence,tryConvertAsyncSequence,convertAsyncSequence,supportsPropertyIndex,
supportedPropertyIndices,supportsPropertyName,supportedPropertyNames,indexedGet,indexedSetNew,indexedSetExisting,
namedGet,namedSetNew,namedSetExisting,namedDelete,asyncIteratorNext,asyncIteratorReturn,asyncIteratorInit,
asyncIteratorEOI,iteratorResult,ordinarySetWithOwnDescriptor}}});var require_encoding=__commonJS({"instead:@exodus/bytes/encoding.js"(){}});var require_percent=__commonJS({"parts/lib/percent.js"(exports2){exports2.percentEncodeAfterEncoding=
(encoding,text,set)=>host.percentEncode(text,set);var formSet="!\"#$%&'()+,/:;<=>?@[\\]^`{|}~",escape=text=>host.
percentEncode(text,formSet).replaceAll(" ","+"),unescape=text=>host.decode(host.encode(text.replaceAll(
"+"," "),"percent"),"utf8");function parseField(field){let at=field.indexOf("=");return at<0?[unescape(
field),""]:[unescape(field.slice(0,at)),unescape(field.slice(at+1))]}exports2.parseUrlencodedString=
text=>text.split("&").filter(Boolean).map(parseField);exports2.serializeUrlencoded=fields=>fields.map(
field=>field.map(escape).join("=")).join("&")}});var require_whatwg=__commonJS({"instead:@exodus/bytes/whatwg.js"(exports2,module2){module2.exports=require_percent()}});var require_infra=__commonJS({"node_modules/whatwg-url/lib/infra.js"(exports2,module2){"use strict";
function isASCIIDigit(c){return c>=48&&c<=57}function isASCIIAlpha(c){return c>=65&&c<=90||c>=97&&c<=
122}function isASCIIAlphanumeric(c){return isASCIIAlpha(c)||isASCIIDigit(c)}function isASCIIHex(c){return isASCIIDigit(
c)||c>=65&&c<=70||c>=97&&c<=102}function isASCIIString(string){return!/[^\u0000-\u007F]/u.test(string)}
function isNoncharacter(c){return c>=64976&&c<=65007||(c&65534)===65534}module2.exports={isASCIIDigit,
isASCIIAlpha,isASCIIAlphanumeric,isASCIIHex,isASCIIString,isNoncharacter}}});var require_encoding2=__commonJS({"node_modules/whatwg-url/lib/encoding.js"(exports2,module2){"use s\
trict";var utf8Encoder=new TextEncoder,utf8Decoder=new TextDecoder("utf-8",{ignoreBOM:!0});function utf8Encode(string){
return utf8Encoder.encode(string)}function utf8DecodeWithoutBOM(bytes){return utf8Decoder.decode(bytes)}
module2.exports={utf8Encode,utf8DecodeWithoutBOM}}});var require_punycode=__commonJS({"node_modules/punycode/punycode.js"(exports2,module2){"use strict";
var regexPunycode=/^xn--/,regexNonASCII=/[^\0-\x7F]/,regexSeparators=/[\x2E\u3002\uFF0E\uFF61]/g,errors={
overflow:"Overflow: input needs wider integers to process","not-basic":"Illegal input >= 0x80 (not a\
 basic code point)","invalid-input":"Invalid input"},baseMinusTMin=35,floor=Math.floor,stringFromCharCode=String.
fromCharCode;function error(type){throw new RangeError(errors[type])}function map(array,callback){let result=[],
length=array.length;for(;length--;)result[length]=callback(array[length]);return result}function mapDomain(domain,callback){
let parts=domain.split("@"),result="";parts.length>1&&(result=parts[0]+"@",domain=parts[1]),domain=domain.
replace(regexSeparators,".");let labels=domain.split("."),encoded=map(labels,callback).join(".");return result+
encoded}function ucs2decode(string){let output=[],counter=0,length=string.length;for(;counter<length;){
let value=string.charCodeAt(counter++);if(value>=55296&&value<=56319&&counter<length){let extra=string.
charCodeAt(counter++);(extra&64512)==56320?output.push(((value&1023)<<10)+(extra&1023)+65536):(output.
push(value),counter--)}else output.push(value)}return output}var ucs2encode=codePoints=>String.fromCodePoint(
...codePoints),basicToDigit=function(codePoint){return codePoint>=48&&codePoint<58?26+(codePoint-48):
codePoint>=65&&codePoint<91?codePoint-65:codePoint>=97&&codePoint<123?codePoint-97:36},digitToBasic=function(digit,flag){
return digit+22+75*(digit<26)-((flag!=0)<<5)},adapt=function(delta,numPoints,firstTime){let k=0;for(delta=
firstTime?floor(delta/700):delta>>1,delta+=floor(delta/numPoints);delta>baseMinusTMin*26>>1;k+=36)delta=
floor(delta/baseMinusTMin);return floor(k+(baseMinusTMin+1)*delta/(delta+38))},decode=function(input){
let output=[],inputLength=input.length,i=0,n=128,bias=72,basic=input.lastIndexOf("-");basic<0&&(basic=
0);for(let j=0;j<basic;++j)input.charCodeAt(j)>=128&&error("not-basic"),output.push(input.charCodeAt(
j));for(let index=basic>0?basic+1:0;index<inputLength;){let oldi=i;for(let w=1,k=36;;k+=36){index>=inputLength&&
error("invalid-input");let digit=basicToDigit(input.charCodeAt(index++));digit>=36&&error("invalid-i\
nput"),digit>floor((2147483647-i)/w)&&error("overflow"),i+=digit*w;let t=k<=bias?1:k>=bias+26?26:k-bias;
if(digit<t)break;let baseMinusT=36-t;w>floor(2147483647/baseMinusT)&&error("overflow"),w*=baseMinusT}
let out=output.length+1;bias=adapt(i-oldi,out,oldi==0),floor(i/out)>2147483647-n&&error("overflow"),
n+=floor(i/out),i%=out,output.splice(i++,0,n)}return String.fromCodePoint(...output)},encode=function(input){
let output=[];input=ucs2decode(input);let inputLength=input.length,n=128,delta=0,bias=72;for(let currentValue of input)
currentValue<128&&output.push(stringFromCharCode(currentValue));let basicLength=output.length,handledCPCount=basicLength;
for(basicLength&&output.push("-");handledCPCount<inputLength;){let m=2147483647;for(let currentValue of input)
currentValue>=n&&currentValue<m&&(m=currentValue);let handledCPCountPlusOne=handledCPCount+1;m-n>floor(
(2147483647-delta)/handledCPCountPlusOne)&&error("overflow"),delta+=(m-n)*handledCPCountPlusOne,n=m;
for(let currentValue of input)if(currentValue<n&&++delta>2147483647&&error("overflow"),currentValue===
n){let q=delta;for(let k=36;;k+=36){let t=k<=bias?1:k>=bias+26?26:k-bias;if(q<t)break;let qMinusT=q-
t,baseMinusT=36-t;output.push(stringFromCharCode(digitToBasic(t+qMinusT%baseMinusT,0))),q=floor(qMinusT/
baseMinusT)}output.push(stringFromCharCode(digitToBasic(q,0))),bias=adapt(delta,handledCPCountPlusOne,
handledCPCount===basicLength),delta=0,++handledCPCount}++delta,++n}return output.join("")},toUnicode=function(input){
return mapDomain(input,function(string){return regexPunycode.test(string)?decode(string.slice(4).toLowerCase()):
string})},toASCII=function(input){return mapDomain(input,function(string){return regexNonASCII.test(
string)?"xn--"+encode(string):string})},punycode={version:"2.3.1",ucs2:{decode:ucs2decode,encode:ucs2encode},
decode,encode,toASCII,toUnicode};module2.exports=punycode}});var require_idna=__commonJS({"parts/lib/idna.js"(exports2){var punycode=require_punycode(),ascii=/^[\0-\x7f]*$/,
wrong=/[\x80-\x9f\ufffd\p{Zl}\p{Zp}\p{Cn}\p{Co}\p{Cs}]|^\p{M}/u;function label(text){let coded=text.
startsWith("xn--"),plain=coded?punycode.decode(text.slice(4)):text;if(wrong.test(plain)||coded&&(ascii.
test(plain)||plain!==map(plain)))throw new RangeError(`no label: ${text}`);return ascii.test(text)?text:
"xn--"+punycode.encode(text)}var map=text=>text.replace(/[\xad\u034f\u180b-\u180d\u200b-\u200d\u2060\u2064\ufe00-\ufe0f\ufeff]/g,
"").replace(/[\u3002\uff0e\uff61]/g,".").normalize("NFKC").toLowerCase().replace(/\u1e9e/g,"ss").normalize(
"NFC");exports2.toASCII=domain=>{try{return map(domain).split(".").map(label).join(".")}catch{return null}}}});var require_tr46=__commonJS({"instead:tr46"(exports2,module2){module2.exports=require_idna()}});var require_url_miscellaneous=__commonJS({"node_modules/whatwg-url/lib/url-miscellaneous.js"(exports2,module2){
"use strict";var tr46=require_tr46(),infra=require_infra();function p(char){return char.codePointAt(
0)}var failure=Symbol("failure"),specialSchemes=new Map([["ftp",21],["file",null],["http",80],["http\
s",443],["ws",80],["wss",443]]),urlCodePoints=new Set([p("!"),p("$"),p("&"),p("'"),p("("),p(")"),p("\
*"),p("+"),p(","),p("-"),p("."),p("/"),p(":"),p(";"),p("="),p("?"),p("@"),p("_"),p("~")]),forbiddenHostCodePoints=new Set(
[0,9,10,13,32,p("#"),p("/"),p(":"),p("<"),p(">"),p("?"),p("@"),p("["),p("\\"),p("]"),p("^"),p("|")]);
function isURLCodePoint(c){return infra.isASCIIAlphanumeric(c)||urlCodePoints.has(c)||c>=160&&c<=1114109&&
(c<55296||c>57343)&&!infra.isNoncharacter(c)}function isInvalidURLCodePoint(c){return!isURLCodePoint(
c)&&c!==p("%")}function isPercentEncodedByteAt(input,index){return index+2<input.length&&input[index]===
"%"&&infra.isASCIIHex(input.charCodeAt(index+1))&&infra.isASCIIHex(input.charCodeAt(index+2))}function containsPercentEncodedByte(input){
return/%[0-9A-Fa-f]{2}/u.test(input)}function containsForbiddenHostCodePoint(string){return[...string].
some(c=>forbiddenHostCodePoints.has(c.codePointAt(0)))}function containsForbiddenDomainCodePoint(string){
return[...string].some(c=>{let cp=c.codePointAt(0);return forbiddenHostCodePoints.has(cp)||cp>=0&&cp<=
31||cp===p("%")||cp===127})}function domainParserToASCII(domain,beStrict){return tr46.toASCII(domain,
{checkHyphens:beStrict,checkBidi:!0,checkJoiners:!0,useSTD3ASCIIRules:beStrict,transitionalProcessing:!1,
verifyDNSLength:beStrict,ignoreInvalidPunycode:!1})}function parseIPv4Number(input,validationErrors=null){
if(input==="")return failure;let validationErrorSeen=!1,R=10;if(input.length>=2&&input.charAt(0)==="\
0"&&input.charAt(1).toLowerCase()==="x"?(validationErrorSeen=!0,input=input.substring(2),R=16):input.
length>=2&&input.charAt(0)==="0"&&(validationErrorSeen=!0,input=input.substring(1),R=8),input==="")return validationErrors?.
push("IPv4-non-decimal-part"),0;let regex=/[^0-7]/u;return R===10&&(regex=/[^0-9]/u),R===16&&(regex=
/[^0-9A-Fa-f]/u),regex.test(input)?failure:(validationErrorSeen&&validationErrors?.push("IPv4-non-de\
cimal-part"),parseInt(input,R))}function endsInANumber(input){let parts=input.split(".");if(parts[parts.
length-1]===""){if(parts.length===1)return!1;parts.pop()}let last=parts[parts.length-1];return!!(/^[0-9]+$/u.
test(last)||parseIPv4Number(last)!==failure)}function domainParser(domain,validationErrors=null,beStrict=!1){
if(beStrict||validationErrors){let strictResult=domainParserToASCII(domain,!0);if(strictResult===null&&
validationErrors?.push("domain-to-ASCII"),beStrict)return strictResult===null?failure:strictResult}let result;
if(infra.isASCIIString(domain))result=domain.toLowerCase();else if(result=domainParserToASCII(domain,
!1),result===null)return failure;return result===""||containsForbiddenDomainCodePoint(result)?failure:
result}function isSpecialScheme(scheme){return specialSchemes.has(scheme.toLowerCase())}function isSpecialSchemeExceptFile(scheme){
return isSpecialScheme(scheme)&&scheme.toLowerCase()!=="file"}function defaultPort(scheme){return specialSchemes.
get(scheme.toLowerCase())}function isWindowsDriveLetterCodePoints(cp1,cp2){return infra.isASCIIAlpha(
cp1)&&(cp2===p(":")||cp2===p("|"))}function isWindowsDriveLetterString(string){return string.length===
2&&infra.isASCIIAlpha(string.codePointAt(0))&&(string[1]===":"||string[1]==="|")}function isNormalizedWindowsDriveLetterString(string){
return string.length===2&&infra.isASCIIAlpha(string.codePointAt(0))&&string[1]===":"}module2.exports=
{containsForbiddenHostCodePoint,containsPercentEncodedByte,defaultPort,domainParser,endsInANumber,failure,
forbiddenHostCodePoints,isInvalidURLCodePoint,isNormalizedWindowsDriveLetterString,isPercentEncodedByteAt,
parseIPv4Number,isSpecialScheme,isSpecialSchemeExceptFile,isURLCodePoint,isWindowsDriveLetterCodePoints,
isWindowsDriveLetterString,p}}});var require_percent_encoding=__commonJS({"node_modules/whatwg-url/lib/percent-encoding.js"(exports2,module2){
"use strict";var{isASCIIHex}=require_infra(),{utf8Encode}=require_encoding2();function p(char){return char.
codePointAt(0)}function percentEncode(c){let hex=c.toString(16).toUpperCase();return hex.length===1&&
(hex=`0${hex}`),`%${hex}`}function percentDecodeBytes(input){let output=new Uint8Array(input.byteLength),
outputIndex=0;for(let i=0;i<input.byteLength;++i){let byte=input[i];if(byte!==37)output[outputIndex++]=
byte;else if(byte===37&&(!isASCIIHex(input[i+1])||!isASCIIHex(input[i+2])))output[outputIndex++]=byte;else{
let bytePoint=parseInt(String.fromCodePoint(input[i+1],input[i+2]),16);output[outputIndex++]=bytePoint,
i+=2}}return output.slice(0,outputIndex)}function percentDecodeString(input){let bytes=utf8Encode(input);
return percentDecodeBytes(bytes)}function isC0ControlPercentEncode(c){return c<=31||c>126}var extraFragmentPercentEncodeSet=new Set(
[p(" "),p('"'),p("<"),p(">"),p("`")]);function isFragmentPercentEncode(c){return isC0ControlPercentEncode(
c)||extraFragmentPercentEncodeSet.has(c)}var extraQueryPercentEncodeSet=new Set([p(" "),p('"'),p("#"),
p("<"),p(">")]),extraQueryPercentEncodeChars=String.fromCodePoint(...[...extraQueryPercentEncodeSet].
sort());function isQueryPercentEncode(c){return isC0ControlPercentEncode(c)||extraQueryPercentEncodeSet.
has(c)}var extraSpecialQueryPercentEncodeSet=new Set([...extraQueryPercentEncodeSet,p("'")]),extraSpecialQueryPercentEncodeChars=String.
fromCodePoint(...[...extraSpecialQueryPercentEncodeSet].sort());function isSpecialQueryPercentEncode(c){
return isC0ControlPercentEncode(c)||extraSpecialQueryPercentEncodeSet.has(c)}var extraPathPercentEncodeSet=new Set(
[p("?"),p("`"),p("{"),p("}"),p("^")]);function isPathPercentEncode(c){return isQueryPercentEncode(c)||
extraPathPercentEncodeSet.has(c)}var extraUserinfoPercentEncodeSet=new Set([p("/"),p(":"),p(";"),p("\
="),p("@"),p("["),p("\\"),p("]"),p("|")]);function isUserinfoPercentEncode(c){return isPathPercentEncode(
c)||extraUserinfoPercentEncodeSet.has(c)}var extraComponentPercentEncodeSet=new Set([p("$"),p("%"),p(
"&"),p("+"),p(",")]);function isComponentPercentEncode(c){return isUserinfoPercentEncode(c)||extraComponentPercentEncodeSet.
has(c)}var extraURLEncodedPercentEncodeSet=new Set([p("!"),p("'"),p("("),p(")"),p("~")]);function isURLEncodedPercentEncode(c){
return isComponentPercentEncode(c)||extraURLEncodedPercentEncodeSet.has(c)}function utf8PercentEncodeCodePointInternal(codePoint,percentEncodePredicate){
let bytes=utf8Encode(codePoint),output="";for(let byte of bytes)percentEncodePredicate(byte)?output+=
percentEncode(byte):output+=String.fromCharCode(byte);return output}function utf8PercentEncodeCodePoint(codePoint,percentEncodePredicate){
return utf8PercentEncodeCodePointInternal(String.fromCodePoint(codePoint),percentEncodePredicate)}function utf8PercentEncodeString(input,percentEncodePredicate,spaceAsPlus=!1){
let output="";for(let codePoint of input)spaceAsPlus&&codePoint===" "?output+="+":output+=utf8PercentEncodeCodePointInternal(
codePoint,percentEncodePredicate);return output}module2.exports={isC0ControlPercentEncode,isFragmentPercentEncode,
isQueryPercentEncode,isSpecialQueryPercentEncode,isPathPercentEncode,isUserinfoPercentEncode,isURLEncodedPercentEncode,
extraQueryPercentEncodeChars,extraSpecialQueryPercentEncodeChars,percentDecodeString,percentDecodeBytes,
utf8PercentEncodeString,utf8PercentEncodeCodePoint}}});var require_url_state_machine=__commonJS({"node_modules/whatwg-url/lib/url-state-machine.js"(exports2,module2){
"use strict";require_encoding();var{percentEncodeAfterEncoding}=require_whatwg(),infra=require_infra(),
{utf8DecodeWithoutBOM}=require_encoding2(),{containsForbiddenHostCodePoint,containsPercentEncodedByte,
defaultPort,domainParser,endsInANumber,failure,isInvalidURLCodePoint,isNormalizedWindowsDriveLetterString,
isSpecialScheme,isWindowsDriveLetterCodePoints,isWindowsDriveLetterString,parseIPv4Number,p}=require_url_miscellaneous(),
{percentDecodeString,utf8PercentEncodeCodePoint,utf8PercentEncodeString,isC0ControlPercentEncode,isFragmentPercentEncode,
extraQueryPercentEncodeChars,extraSpecialQueryPercentEncodeChars,isPathPercentEncode,isUserinfoPercentEncode}=require_percent_encoding();
function countSymbols(str){return[...str].length}function at(input,idx){let c=input[idx];return isNaN(
c)?void 0:String.fromCodePoint(c)}function isSingleDot(buffer){return buffer==="."||buffer.toLowerCase()===
"%2e"}function isDoubleDot(buffer){return buffer=buffer.toLowerCase(),buffer===".."||buffer==="%2e."||
buffer===".%2e"||buffer==="%2e%2e"}function isInvalidPercentEncoding(input,pointer){return input[pointer]===
p("%")&&(!infra.isASCIIHex(input[pointer+1])||!infra.isASCIIHex(input[pointer+2]))}function validateURLUnits(input,validationErrors=null){
if(validationErrors===null)return;let codePoints=Array.from(input,c=>c.codePointAt(0));codePoints.some(
isInvalidURLCodePoint)&&validationErrors.push("invalid-URL-unit"),codePoints.some((_,i)=>isInvalidPercentEncoding(
codePoints,i))&&validationErrors.push("invalid-URL-unit")}function isSpecial(url){return isSpecialScheme(
url.scheme)}function isNotSpecial(url){return!isSpecialScheme(url.scheme)}function parseIPv4(input,validationErrors=null){
let parts=input.split(".");if(parts[parts.length-1]===""&&(validationErrors?.push("IPv4-empty-part"),
parts.length>1&&parts.pop()),parts.length>4)return validationErrors?.push("IPv4-too-many-parts"),failure;
parts.length<4&&validationErrors?.push("IPv4-too-few-parts");let numbers=[];for(let part of parts){let n=parseIPv4Number(
part,validationErrors);if(n===failure)return validationErrors?.push("IPv4-non-numeric-part"),failure;
numbers.push(n)}validationErrors!==null&&numbers.some(n=>n>255)&&validationErrors.push("IPv4-out-of-\
range-part");for(let i=0;i<numbers.length-1;++i)if(numbers[i]>255)return failure;if(numbers[numbers.
length-1]>=256**(5-numbers.length))return failure;let ipv4=numbers.pop(),counter=0;for(let n of numbers)
ipv4+=n*256**(3-counter),++counter;return ipv4}function serializeIPv4(address){let output="",n=address;
for(let i=1;i<=4;++i)output=String(n%256)+output,i!==4&&(output=`.${output}`),n=Math.floor(n/256);return output}
function parseIPv6(input,validationErrors=null){let address=[0,0,0,0,0,0,0,0],pieceIndex=0,compress=null,
pointer=0;if(input=Array.from(input,c=>c.codePointAt(0)),input[pointer]===p(":")){if(input[pointer+1]!==
p(":"))return validationErrors?.push("IPv6-invalid-compression"),failure;pointer+=2,++pieceIndex,compress=
pieceIndex}for(;pointer<input.length;){if(pieceIndex===8)return validationErrors?.push("IPv6-too-man\
y-pieces"),failure;if(input[pointer]===p(":")){if(compress!==null)return validationErrors?.push("IPv\
6-multiple-compression"),failure;++pointer,++pieceIndex,compress=pieceIndex;continue}let value=0,length=0;
for(;length<4&&infra.isASCIIHex(input[pointer]);)value=value*16+parseInt(at(input,pointer),16),++pointer,
++length;if(input[pointer]===p(".")){if(length===0)return validationErrors?.push("IPv4-in-IPv6-inval\
id-code-point"),failure;if(pointer-=length,pieceIndex>6)return validationErrors?.push("IPv4-in-IPv6-\
too-many-pieces"),failure;let numbersSeen=0;for(;input[pointer]!==void 0;){let ipv4Piece=null;if(numbersSeen>
0)if(input[pointer]===p(".")&&numbersSeen<4)++pointer;else return validationErrors?.push("IPv4-in-IP\
v6-invalid-code-point"),failure;if(!infra.isASCIIDigit(input[pointer]))return validationErrors?.push(
"IPv4-in-IPv6-invalid-code-point"),failure;for(;infra.isASCIIDigit(input[pointer]);){let number=parseInt(
at(input,pointer),10);if(ipv4Piece===null)ipv4Piece=number;else{if(ipv4Piece===0)return validationErrors?.
push("IPv4-in-IPv6-invalid-code-point"),failure;ipv4Piece=ipv4Piece*10+number}if(ipv4Piece>255)return validationErrors?.
push("IPv4-in-IPv6-out-of-range-part"),failure;++pointer}address[pieceIndex]=address[pieceIndex]*256+
ipv4Piece,++numbersSeen,(numbersSeen===2||numbersSeen===4)&&++pieceIndex}if(numbersSeen!==4)return validationErrors?.
push("IPv4-in-IPv6-too-few-parts"),failure;break}else if(input[pointer]===p(":")){if(++pointer,input[pointer]===
void 0)return validationErrors?.push("IPv6-invalid-code-point"),failure}else if(input[pointer]!==void 0)
return validationErrors?.push("IPv6-invalid-code-point"),failure;length>1&&value<16**(length-1)&&validationErrors?.
push("IPv6-piece-leading-zero"),address[pieceIndex]=value,++pieceIndex}if(compress!==null){let swaps=pieceIndex-
compress;for(pieceIndex=7;pieceIndex!==0&&swaps>0;){let temp=address[compress+swaps-1];address[compress+
swaps-1]=address[pieceIndex],address[pieceIndex]=temp,--pieceIndex,--swaps}}else if(compress===null&&
pieceIndex!==8)return validationErrors?.push("IPv6-too-few-pieces"),failure;return address}function serializeIPv6(address){
let output="",compress=findTheIPv6AddressCompressedPieceIndex(address),ignore0=!1;for(let pieceIndex=0;pieceIndex<=
7;++pieceIndex)if(!(ignore0&&address[pieceIndex]===0)){if(ignore0&&(ignore0=!1),compress===pieceIndex){
output+=pieceIndex===0?"::":":",ignore0=!0;continue}output+=address[pieceIndex].toString(16),pieceIndex!==
7&&(output+=":")}return output}function parseHost(input,validationErrors=null,isOpaque=!1){if(input[0]===
"[")return input[input.length-1]!=="]"?(validationErrors?.push("IPv6-unclosed"),failure):parseIPv6(input.
substring(1,input.length-1),validationErrors);if(isOpaque)return parseOpaqueHost(input,validationErrors);
validationErrors&&containsPercentEncodedByte(input)&&validationErrors.push("domain-percent-encoded");
let domain=utf8DecodeWithoutBOM(percentDecodeString(input)),asciiDomain=domainParser(domain,validationErrors);
return asciiDomain===failure?failure:endsInANumber(asciiDomain)?(infra.isASCIIString(domain)||validationErrors?.
push("IPv4-non-ASCII-input"),parseIPv4(asciiDomain,validationErrors)):asciiDomain}function parseOpaqueHost(input,validationErrors){
return containsForbiddenHostCodePoint(input)?(validationErrors?.push("host-invalid-code-point"),failure):
(validateURLUnits(input,validationErrors),utf8PercentEncodeString(input,isC0ControlPercentEncode))}function findTheIPv6AddressCompressedPieceIndex(address){
let longestIndex=null,longestSize=1,foundIndex=null,foundSize=0;for(let pieceIndex=0;pieceIndex<address.
length;++pieceIndex)address[pieceIndex]!==0?(foundSize>longestSize&&(longestIndex=foundIndex,longestSize=
foundSize),foundIndex=null,foundSize=0):(foundIndex===null&&(foundIndex=pieceIndex),++foundSize);return foundSize>
longestSize?foundIndex:longestIndex}function serializeHost(host2){return typeof host2=="number"?serializeIPv4(
host2):host2 instanceof Array?`[${serializeIPv6(host2)}]`:host2}function trimControlChars(string){let start=0,
end=string.length;for(;start<end&&!(string.charCodeAt(start)>32);++start);for(;end>start&&!(string.charCodeAt(
end-1)>32);--end);return string.substring(start,end)}function trimTabAndNewline(url){return url.replace(
/\u0009|\u000A|\u000D/gu,"")}function shortenPath(url){let{path}=url;path.length!==0&&(url.scheme===
"file"&&path.length===1&&isNormalizedWindowsDriveLetterString(path[0])||path.pop())}function includesCredentials(url){
return url.username!==""||url.password!==""}function cannotHaveAUsernamePasswordPort(url){return url.
host===null||url.host===""||url.scheme==="file"}function hasAnOpaquePath(url){return typeof url.path==
"string"}var fileOtherwiseCodePoints=new Set([p("/"),p("\\"),p("?"),p("#")]);function startsWithWindowsDriveLetter(input,pointer){
let length=input.length-pointer;return length>=2&&isWindowsDriveLetterCodePoints(input[pointer],input[pointer+
1])&&(length===2||fileOtherwiseCodePoints.has(input[pointer+2]))}function validateURLUnit(codePoints,pointer,validationErrors){
validationErrors!==null&&(isInvalidURLCodePoint(codePoints[pointer])&&validationErrors.push("invalid\
-URL-unit"),isInvalidPercentEncoding(codePoints,pointer)&&validationErrors.push("invalid-URL-unit"))}
function basicURLParse(input,options={},validationErrors=null){let base=options.baseURL||null,encoding=options.
encoding||"utf-8",{url}=options,{stateOverride}=options;if(!url){url={scheme:"",username:"",password:"",
host:null,port:null,path:[],query:null,fragment:null};let trimmed2=trimControlChars(input);trimmed2!==
input&&validationErrors?.push("invalid-URL-unit"),input=trimmed2}let trimmed=trimTabAndNewline(input);
trimmed!==input&&validationErrors?.push("invalid-URL-unit");let codePoints=Array.from(trimmed,c=>c.codePointAt(
0)),state=stateOverride||"scheme start",buffer="",atSignSeen=!1,insideBrackets=!1,passwordTokenSeen=!1;
for(let pointer=0;pointer<=codePoints.length;++pointer){let c=codePoints[pointer];switch(state){case"\
scheme start":if(infra.isASCIIAlpha(c))buffer+=String.fromCodePoint(c).toLowerCase(),state="scheme";else if(!stateOverride)
state="no scheme",--pointer;else return null;break;case"scheme":if(infra.isASCIIAlphanumeric(c)||c===
p("+")||c===p("-")||c===p("."))buffer+=String.fromCodePoint(c).toLowerCase();else if(c===p(":")){if(stateOverride&&
(isSpecial(url)&&!isSpecialScheme(buffer)||!isSpecial(url)&&isSpecialScheme(buffer)||(includesCredentials(
url)||url.port!==null)&&buffer==="file"||url.scheme==="file"&&url.host===""))return url;if(url.scheme=
buffer,stateOverride)return url.port===defaultPort(url.scheme)&&(url.port=null),url;buffer="",url.scheme===
"file"?((codePoints[pointer+1]!==p("/")||codePoints[pointer+2]!==p("/"))&&validationErrors?.push("sp\
ecial-scheme-missing-following-solidus"),state="file"):isSpecial(url)&&base!==null&&base.scheme===url.
scheme?state="special relative or authority":isSpecial(url)?state="special authority slashes":codePoints[pointer+
1]===p("/")?(state="path or authority",++pointer):(url.path="",state="opaque path")}else if(!stateOverride)
buffer="",state="no scheme",pointer=-1;else return null;break;case"no scheme":if(base===null||hasAnOpaquePath(
base)&&c!==p("#"))return validationErrors?.push("missing-scheme-non-relative-URL"),null;hasAnOpaquePath(
base)&&c===p("#")?(url.scheme=base.scheme,url.path=base.path,url.query=base.query,url.fragment="",state=
"fragment"):base.scheme==="file"?(state="file",--pointer):(state="relative",--pointer);break;case"sp\
ecial relative or authority":c===p("/")&&codePoints[pointer+1]===p("/")?(state="special authority ig\
nore slashes",++pointer):(validationErrors?.push("special-scheme-missing-following-solidus"),state="\
relative",--pointer);break;case"path or authority":c===p("/")?state="authority":(state="path",--pointer);
break;case"relative":url.scheme=base.scheme,c===p("/")?state="relative slash":isSpecial(url)&&c===p(
"\\")?(validationErrors?.push("invalid-reverse-solidus"),state="relative slash"):(url.username=base.
username,url.password=base.password,url.host=base.host,url.port=base.port,url.path=base.path.slice(),
url.query=base.query,c===p("?")?(url.query="",state="query"):c===p("#")?(url.fragment="",state="frag\
ment"):c!==void 0&&(url.query=null,url.path.pop(),state="path",--pointer));break;case"relative slash":
isSpecial(url)&&(c===p("/")||c===p("\\"))?(c===p("\\")&&validationErrors?.push("invalid-reverse-soli\
dus"),state="special authority ignore slashes"):c===p("/")?state="authority":(url.username=base.username,
url.password=base.password,url.host=base.host,url.port=base.port,state="path",--pointer);break;case"\
special authority slashes":c===p("/")&&codePoints[pointer+1]===p("/")?(state="special authority igno\
re slashes",++pointer):(validationErrors?.push("special-scheme-missing-following-solidus"),state="sp\
ecial authority ignore slashes",--pointer);break;case"special authority ignore slashes":c!==p("/")&&
c!==p("\\")?(state="authority",--pointer):validationErrors?.push("special-scheme-missing-following-s\
olidus");break;case"authority":if(c===p("@")){validationErrors?.push("invalid-credentials"),atSignSeen&&
(buffer=`%40${buffer}`),atSignSeen=!0;for(let codePointStr of buffer){let codePoint=codePointStr.codePointAt(
0);if(codePoint===p(":")&&!passwordTokenSeen){passwordTokenSeen=!0;continue}let encodedCodePoints=utf8PercentEncodeCodePoint(
codePoint,isUserinfoPercentEncode);passwordTokenSeen?url.password+=encodedCodePoints:url.username+=encodedCodePoints}
buffer=""}else if(c===void 0||c===p("/")||c===p("?")||c===p("#")||isSpecial(url)&&c===p("\\")){if(atSignSeen&&
buffer==="")return validationErrors?.push("host-missing"),null;pointer-=countSymbols(buffer)+1,buffer=
"",state="host"}else buffer+=String.fromCodePoint(c);break;case"host":case"hostname":if(stateOverride&&
url.scheme==="file")--pointer,state="file host";else if(c===p(":")&&!insideBrackets){if(buffer==="")
return validationErrors?.push("host-missing"),null;if(stateOverride==="hostname")return null;let host2=parseHost(
buffer,validationErrors,isNotSpecial(url));if(host2===failure)return null;url.host=host2,buffer="",state=
"port"}else if(c===void 0||c===p("/")||c===p("?")||c===p("#")||isSpecial(url)&&c===p("\\")){if(--pointer,
isSpecial(url)&&buffer==="")return validationErrors?.push("host-missing"),null;if(stateOverride&&buffer===
""&&(includesCredentials(url)||url.port!==null))return null;let host2=parseHost(buffer,validationErrors,
isNotSpecial(url));if(host2===failure)return null;if(url.host=host2,buffer="",state="path start",stateOverride)
return url}else c===p("[")?insideBrackets=!0:c===p("]")&&(insideBrackets=!1),buffer+=String.fromCodePoint(
c);break;case"port":if(infra.isASCIIDigit(c))buffer+=String.fromCodePoint(c);else if(c===void 0||c===
p("/")||c===p("?")||c===p("#")||isSpecial(url)&&c===p("\\")||stateOverride){if(buffer!==""){let port=parseInt(
buffer,10);if(port>2**16-1)return validationErrors?.push("port-out-of-range"),null;if(url.port=port===
defaultPort(url.scheme)?null:port,buffer="",stateOverride)return url}if(stateOverride)return null;state=
"path start",--pointer}else return validationErrors?.push("port-invalid"),null;break;case"file":url.
scheme="file",url.host="",c===p("/")||c===p("\\")?(c===p("\\")&&validationErrors?.push("invalid-reve\
rse-solidus"),state="file slash"):base!==null&&base.scheme==="file"?(url.host=base.host,url.path=base.
path.slice(),url.query=base.query,c===p("?")?(url.query="",state="query"):c===p("#")?(url.fragment="",
state="fragment"):c!==void 0&&(url.query=null,startsWithWindowsDriveLetter(codePoints,pointer)?(validationErrors?.
push("file-invalid-Windows-drive-letter"),url.path=[]):shortenPath(url),state="path",--pointer)):(state=
"path",--pointer);break;case"file slash":c===p("/")||c===p("\\")?(c===p("\\")&&validationErrors?.push(
"invalid-reverse-solidus"),state="file host"):(base!==null&&base.scheme==="file"&&(!startsWithWindowsDriveLetter(
codePoints,pointer)&&isNormalizedWindowsDriveLetterString(base.path[0])&&url.path.push(base.path[0]),
url.host=base.host),state="path",--pointer);break;case"file host":if(c===void 0||c===p("/")||c===p("\
\\")||c===p("?")||c===p("#"))if(--pointer,!stateOverride&&isWindowsDriveLetterString(buffer))validationErrors?.
push("file-invalid-Windows-drive-letter-host"),state="path";else if(buffer===""){if(url.host="",stateOverride)
return url;state="path start"}else{let host2=parseHost(buffer,validationErrors,isNotSpecial(url));if(host2===
failure)return null;if(host2==="localhost"&&(host2=""),url.host=host2,stateOverride)return url;buffer=
"",state="path start"}else buffer+=String.fromCodePoint(c);break;case"path start":isSpecial(url)?(c===
p("\\")&&validationErrors?.push("invalid-reverse-solidus"),state="path",c!==p("/")&&c!==p("\\")&&--pointer):
!stateOverride&&c===p("?")?(url.query="",state="query"):!stateOverride&&c===p("#")?(url.fragment="",
state="fragment"):c!==void 0?(state="path",c!==p("/")&&--pointer):stateOverride&&url.host===null&&url.
path.push("");break;case"path":c===void 0||c===p("/")||isSpecial(url)&&c===p("\\")||!stateOverride&&
(c===p("?")||c===p("#"))?(isSpecial(url)&&c===p("\\")&&validationErrors?.push("invalid-reverse-solid\
us"),isDoubleDot(buffer)?(shortenPath(url),c!==p("/")&&!(isSpecial(url)&&c===p("\\"))&&url.path.push(
"")):isSingleDot(buffer)&&c!==p("/")&&!(isSpecial(url)&&c===p("\\"))?url.path.push(""):isSingleDot(buffer)||
(url.scheme==="file"&&url.path.length===0&&isWindowsDriveLetterString(buffer)&&(buffer=`${buffer[0]}\
:`),url.path.push(buffer)),buffer="",c===p("?")&&(url.query="",state="query"),c===p("#")&&(url.fragment=
"",state="fragment")):(validateURLUnit(codePoints,pointer,validationErrors),buffer+=utf8PercentEncodeCodePoint(
c,isPathPercentEncode));break;case"opaque path":if(c===p("?"))url.query="",state="query";else if(c===
p("#"))url.fragment="",state="fragment";else if(c===p(" ")){validationErrors?.push("invalid-URL-unit");
let remaining=codePoints[pointer+1];remaining===p("?")||remaining===p("#")?url.path+="%20":url.path+=
" "}else c!==void 0&&(validateURLUnit(codePoints,pointer,validationErrors),url.path+=utf8PercentEncodeCodePoint(
c,isC0ControlPercentEncode));break;case"query":if((!isSpecial(url)||url.scheme==="ws"||url.scheme===
"wss")&&(encoding="utf-8"),!stateOverride&&c===p("#")||c===void 0){let percentEncodeSet=isSpecial(url)?
extraSpecialQueryPercentEncodeChars:extraQueryPercentEncodeChars;url.query+=percentEncodeAfterEncoding(
encoding,buffer,percentEncodeSet),buffer="",c===p("#")&&(url.fragment="",state="fragment")}else c!==
void 0&&(validateURLUnit(codePoints,pointer,validationErrors),buffer+=String.fromCodePoint(c));break;case"\
fragment":c!==void 0&&(validateURLUnit(codePoints,pointer,validationErrors),url.fragment+=utf8PercentEncodeCodePoint(
c,isFragmentPercentEncode));break;default:throw new TypeError(`Unknown URL parser state: ${state}`)}}
return url}function serializeURL(url,excludeFragment){let output=`${url.scheme}:`;return url.host!==
null&&(output+="//",(url.username!==""||url.password!=="")&&(output+=url.username,url.password!==""&&
(output+=`:${url.password}`),output+="@"),output+=serializeHost(url.host),url.port!==null&&(output+=
`:${url.port}`)),url.host===null&&!hasAnOpaquePath(url)&&url.path.length>1&&url.path[0]===""&&(output+=
"/."),output+=serializePath(url),url.query!==null&&(output+=`?${url.query}`),!excludeFragment&&url.fragment!==
null&&(output+=`#${url.fragment}`),output}function serializeOrigin(tuple){let result=`${tuple.scheme}\
://`;return result+=serializeHost(tuple.host),tuple.port!==null&&(result+=`:${tuple.port}`),result}function serializePath(url){
if(hasAnOpaquePath(url))return url.path;let output="";for(let segment of url.path)output+=`/${segment}`;
return output}module2.exports.serializeURL=serializeURL;module2.exports.serializePath=serializePath;
module2.exports.serializeURLOrigin=function(url){switch(url.scheme){case"blob":{let pathURL=module2.
exports.parseURL(serializePath(url));return pathURL===null||pathURL.scheme!=="http"&&pathURL.scheme!==
"https"?"null":module2.exports.serializeURLOrigin(pathURL)}case"ftp":case"http":case"https":case"ws":case"\
wss":return serializeOrigin({scheme:url.scheme,host:url.host,port:url.port});case"file":return"null";default:
return"null"}};module2.exports.basicURLParse=function(input,options={}){return basicURLParse(input,options)};
module2.exports.setTheUsername=function(url,username){url.username=utf8PercentEncodeString(username,
isUserinfoPercentEncode)};module2.exports.setThePassword=function(url,password){url.password=utf8PercentEncodeString(
password,isUserinfoPercentEncode)};module2.exports.serializeHost=serializeHost;module2.exports.cannotHaveAUsernamePasswordPort=
cannotHaveAUsernamePasswordPort;module2.exports.hasAnOpaquePath=hasAnOpaquePath;module2.exports.serializeInteger=
function(integer){return String(integer)};module2.exports.parseURL=function(input,options={}){return module2.
exports.basicURLParse(input,{baseURL:options.baseURL,encoding:options.encoding})};module2.exports.parseURLWithValidationErrors=
function(input,options={}){let validationErrors=[];return{url:basicURLParse(input,{baseURL:options.baseURL,
encoding:options.encoding},validationErrors),validationErrors}}}});var require_urlencoded=__commonJS({"instead:./urlencoded"(exports2,module2){module2.exports=require_percent()}});var require_Function=__commonJS({"node_modules/whatwg-url/lib/Function.js"(exports2){"use strict";var $conversions=require_lib(),
$webidl2js=require_webidl2js_internals();exports2.convert=(globalObject,value,{context="The provided\
 value"}={})=>{if(typeof value!="function")throw new globalObject.TypeError(`${context} is not a fun\
ction`);function invokeTheCallbackFunction(...args){let thisArg=$webidl2js.tryWrapperForImpl(this),callResult;
for(let i=0;i<args.length;i++)args[i]=$webidl2js.tryWrapperForImpl(args[i]);return callResult=Reflect.
apply(value,thisArg,args),callResult=$conversions.any(callResult,{context,globals:globalObject}),callResult}
return invokeTheCallbackFunction.construct=(...args)=>{for(let i=0;i<args.length;i++)args[i]=$webidl2js.
tryWrapperForImpl(args[i]);let callResult=Reflect.construct(value,args);return callResult=$conversions.
any(callResult,{context,globals:globalObject}),callResult},invokeTheCallbackFunction[$webidl2js.wrapperSymbol]=
value,invokeTheCallbackFunction.objectReference=value,invokeTheCallbackFunction}}});var require_URLSearchParams_impl=__commonJS({"node_modules/whatwg-url/lib/URLSearchParams-impl.js"(exports2){
"use strict";var urlencoded=require_urlencoded();exports2.implementation=class{constructor(globalObject,constructorArgs,{
doNotStripQMark=!1}){let init=constructorArgs[0];if(this._list=[],this._url=null,!doNotStripQMark&&typeof init==
"string"&&init[0]==="?"&&(init=init.slice(1)),Array.isArray(init))for(let pair of init){if(pair.length!==
2)throw new TypeError("Failed to construct 'URLSearchParams': parameter 1 sequence's element does no\
t contain exactly two elements.");this._list.push([pair[0],pair[1]])}else if(typeof init=="object"&&
Object.getPrototypeOf(init)===null)for(let name of Object.keys(init)){let value=init[name];this._list.
push([name,value])}else this._list=urlencoded.parseUrlencodedString(init)}_updateSteps(){if(this._url!==
null){let serializedQuery=urlencoded.serializeUrlencoded(this._list);serializedQuery===""&&(serializedQuery=
null),this._url._url.query=serializedQuery}}get size(){return this._list.length}append(name,value){this.
_list.push([name,value]),this._updateSteps()}delete(name,value){let i=0;for(;i<this._list.length;)this.
_list[i][0]===name&&(value===void 0||this._list[i][1]===value)?this._list.splice(i,1):i++;this._updateSteps()}get(name){
for(let tuple of this._list)if(tuple[0]===name)return tuple[1];return null}getAll(name){let output=[];
for(let tuple of this._list)tuple[0]===name&&output.push(tuple[1]);return output}has(name,value){for(let tuple of this.
_list)if(tuple[0]===name&&(value===void 0||tuple[1]===value))return!0;return!1}set(name,value){let found=!1,
i=0;for(;i<this._list.length;)this._list[i][0]===name?found?this._list.splice(i,1):(found=!0,this._list[i][1]=
value,i++):i++;found||this._list.push([name,value]),this._updateSteps()}sort(){this._list.sort((a,b)=>a[0]<
b[0]?-1:a[0]>b[0]?1:0),this._updateSteps()}[Symbol.iterator](){return this._list[Symbol.iterator]()}toString(){
return urlencoded.serializeUrlencoded(this._list)}}}});var require_URLSearchParams=__commonJS({"node_modules/whatwg-url/lib/URLSearchParams.js"(exports2){"\
use strict";var $conversions=require_lib(),$webidl2js=require_webidl2js_internals(),Function2=require_Function(),
$enumerablePrototypeMembers=["append","delete","get","getAll","has","set","sort","toString","keys","\
values","entries","forEach","size"],newObjectInRealm=$webidl2js.newObjectInRealm,ctorRegistrySymbol=$webidl2js.
ctorRegistrySymbol,interfaceName="URLSearchParams",$interfaceDescriptor=$webidl2js.createInterfaceDescriptor();
exports2.interfaceDescriptor=$interfaceDescriptor;function $requireImpl(wrapper,globalObject,context){
return $webidl2js.requireImplForWrapper(wrapper,$interfaceDescriptor,globalObject,interfaceName,context)}
exports2.is=value=>$webidl2js.implForWrapperWithInterface(value,$interfaceDescriptor)!==null;exports2.
isImpl=value=>$webidl2js.isObject(value)&&value instanceof Impl.implementation;exports2.convert=(globalObject,value,{
context="The provided value"}={})=>{let impl=$webidl2js.implForWrapperWithInterface(value,$interfaceDescriptor);
if(impl!==null)return impl;throw new globalObject.TypeError(`${context} is not of type 'URLSearchPar\
ams'.`)};exports2.createDefaultIterator=(globalObject,target,kind)=>{let iteratorPrototype=globalObject[ctorRegistrySymbol]["\
URLSearchParams Iterator"],iterator=Object.create(iteratorPrototype);return Object.defineProperty(iterator,
$webidl2js.iterInternalSymbol,{value:{target,kind,index:0},configurable:!0}),iterator};function makeWrapper(globalObject,newTarget){
let proto;return newTarget!==void 0&&(proto=newTarget.prototype),$webidl2js.isObject(proto)||(proto=
globalObject[ctorRegistrySymbol].URLSearchParams.prototype),Object.create(proto)}exports2.create=(globalObject,constructorArgs,privateData)=>{
let wrapper=makeWrapper(globalObject);return exports2.setup(wrapper,globalObject,constructorArgs,privateData)};
exports2.createImpl=(globalObject,constructorArgs,privateData)=>{let wrapper=exports2.create(globalObject,
constructorArgs,privateData);return $webidl2js.implForWrapper(wrapper)};exports2._internalSetup=(wrapper,globalObject)=>{};
exports2.setup=(wrapper,globalObject,constructorArgs=[],privateData={})=>{privateData.wrapper=wrapper,
exports2._internalSetup(wrapper,globalObject);let impl=new Impl.implementation(globalObject,constructorArgs,
privateData);return $webidl2js.registerWrapper(wrapper,impl,$interfaceDescriptor),impl[$webidl2js.wrapperSymbol]=
wrapper,Impl.init&&Impl.init(impl),wrapper};exports2.new=(globalObject,newTarget)=>{let wrapper=makeWrapper(
globalObject,newTarget);exports2._internalSetup(wrapper,globalObject);let impl=Object.create(Impl.implementation.
prototype);return $webidl2js.registerWrapper(wrapper,impl,$interfaceDescriptor),impl[$webidl2js.wrapperSymbol]=
wrapper,Impl.init&&Impl.init(impl),impl};var exposed=new Set(["Window","Worker"]);exports2.install=(globalObject,globalNames)=>{
if(!globalNames.some(globalName=>exposed.has(globalName)))return;let ctorRegistry=$webidl2js.initCtorRegistry(
globalObject);class URLSearchParams2{constructor(){let args=[];{let curArg=arguments[0];if(curArg!==
void 0){let sequence;if($webidl2js.isObject(curArg)&&(sequence=$webidl2js.tryConvertSequence(globalObject,
curArg,item=>{if($webidl2js.isObject(item)){let V=[],tmp=item;for(let nextItem of tmp)nextItem=$conversions.
USVString(nextItem,{context:"Failed to construct 'URLSearchParams': parameter 1's element's element",
globals:globalObject}),V.push(nextItem);item=V}else throw new globalObject.TypeError("Failed to cons\
truct 'URLSearchParams': parameter 1's element is not an iterable object.");return item},"Failed to \
construct 'URLSearchParams': parameter 1"))!==void 0)curArg=sequence;else if($webidl2js.isObject(curArg))
if($webidl2js.isObject(curArg)){let result=Object.create(null);for(let key of Reflect.ownKeys(curArg)){
let desc=Object.getOwnPropertyDescriptor(curArg,key);if(desc&&desc.enumerable){let typedKey=key;typedKey=
$conversions.USVString(typedKey,{context:"Failed to construct 'URLSearchParams': parameter 1 record'\
s key",globals:globalObject});let typedValue=curArg[key];typedValue=$conversions.USVString(typedValue,
{context:"Failed to construct 'URLSearchParams': parameter 1 record's value",globals:globalObject}),
result[typedKey]=typedValue}}curArg=result}else throw new globalObject.TypeError("Failed to construc\
t 'URLSearchParams': parameter 1 record is not an object.");else curArg=$conversions.USVString(curArg,
{context:"Failed to construct 'URLSearchParams': parameter 1",globals:globalObject})}else curArg="";
args.push(curArg)}return exports2.setup(Object.create(new.target.prototype),globalObject,args)}append(name,value){
let $impl=$requireImpl(this??globalObject,globalObject,"append");if(arguments.length<2)throw new globalObject.
TypeError(`Failed to execute 'append' on 'URLSearchParams': 2 arguments required, but only ${arguments.
length} present.`);let args=[];{let curArg=arguments[0];curArg=$conversions.USVString(curArg,{context:"\
Failed to execute 'append' on 'URLSearchParams': parameter 1",globals:globalObject}),args.push(curArg)}
{let curArg=arguments[1];curArg=$conversions.USVString(curArg,{context:"Failed to execute 'append' o\
n 'URLSearchParams': parameter 2",globals:globalObject}),args.push(curArg)}return $webidl2js.tryWrapperForImpl(
$impl.append(...args))}delete(name){let $impl=$requireImpl(this??globalObject,globalObject,"delete");
if(arguments.length<1)throw new globalObject.TypeError(`Failed to execute 'delete' on 'URLSearchPara\
ms': 1 argument required, but only ${arguments.length} present.`);let args=[];{let curArg=arguments[0];
curArg=$conversions.USVString(curArg,{context:"Failed to execute 'delete' on 'URLSearchParams': para\
meter 1",globals:globalObject}),args.push(curArg)}{let curArg=arguments[1];curArg!==void 0&&(curArg=
$conversions.USVString(curArg,{context:"Failed to execute 'delete' on 'URLSearchParams': parameter 2",
globals:globalObject})),args.push(curArg)}return $webidl2js.tryWrapperForImpl($impl.delete(...args))}get(name){
let $impl=$requireImpl(this??globalObject,globalObject,"get");if(arguments.length<1)throw new globalObject.
TypeError(`Failed to execute 'get' on 'URLSearchParams': 1 argument required, but only ${arguments.length}\
 present.`);let args=[];{let curArg=arguments[0];curArg=$conversions.USVString(curArg,{context:"Fail\
ed to execute 'get' on 'URLSearchParams': parameter 1",globals:globalObject}),args.push(curArg)}return $impl.
get(...args)}getAll(name){let $impl=$requireImpl(this??globalObject,globalObject,"getAll");if(arguments.
length<1)throw new globalObject.TypeError(`Failed to execute 'getAll' on 'URLSearchParams': 1 argume\
nt required, but only ${arguments.length} present.`);let args=[];{let curArg=arguments[0];curArg=$conversions.
USVString(curArg,{context:"Failed to execute 'getAll' on 'URLSearchParams': parameter 1",globals:globalObject}),
args.push(curArg)}return $webidl2js.tryWrapperForImpl($impl.getAll(...args))}has(name){let $impl=$requireImpl(
this??globalObject,globalObject,"has");if(arguments.length<1)throw new globalObject.TypeError(`Faile\
d to execute 'has' on 'URLSearchParams': 1 argument required, but only ${arguments.length} present.`);
let args=[];{let curArg=arguments[0];curArg=$conversions.USVString(curArg,{context:"Failed to execut\
e 'has' on 'URLSearchParams': parameter 1",globals:globalObject}),args.push(curArg)}{let curArg=arguments[1];
curArg!==void 0&&(curArg=$conversions.USVString(curArg,{context:"Failed to execute 'has' on 'URLSear\
chParams': parameter 2",globals:globalObject})),args.push(curArg)}return $impl.has(...args)}set(name,value){
let $impl=$requireImpl(this??globalObject,globalObject,"set");if(arguments.length<2)throw new globalObject.
TypeError(`Failed to execute 'set' on 'URLSearchParams': 2 arguments required, but only ${arguments.
length} present.`);let args=[];{let curArg=arguments[0];curArg=$conversions.USVString(curArg,{context:"\
Failed to execute 'set' on 'URLSearchParams': parameter 1",globals:globalObject}),args.push(curArg)}
{let curArg=arguments[1];curArg=$conversions.USVString(curArg,{context:"Failed to execute 'set' on '\
URLSearchParams': parameter 2",globals:globalObject}),args.push(curArg)}return $webidl2js.tryWrapperForImpl(
$impl.set(...args))}sort(){let $impl=$requireImpl(this??globalObject,globalObject,"sort");return $webidl2js.
tryWrapperForImpl($impl.sort())}toString(){return $requireImpl(this??globalObject,globalObject,"toSt\
ring").toString()}keys(){let $impl=$requireImpl(this,globalObject,"keys");return exports2.createDefaultIterator(
globalObject,$impl,"key")}values(){let $impl=$requireImpl(this,globalObject,"values");return exports2.
createDefaultIterator(globalObject,$impl,"value")}entries(){let $impl=$requireImpl(this,globalObject,
"entries");return exports2.createDefaultIterator(globalObject,$impl,"key+value")}forEach(callback){let $impl=$requireImpl(
this,globalObject,"forEach");if(arguments.length<1)throw new globalObject.TypeError("Failed to execu\
te 'forEach' on 'iterable': 1 argument required, but only 0 present.");callback=Function2.convert(globalObject,
callback,{context:"Failed to execute 'forEach' on 'iterable': The callback provided as parameter 1"});
let thisArg=arguments[1],pairs=Array.from($impl),i=0;for(;i<pairs.length;){let[key,value]=pairs[i].map(
$webidl2js.tryWrapperForImpl);callback.call(thisArg,value,key,this),pairs=Array.from($impl),i++}}get size(){
return $requireImpl(this??globalObject,globalObject,"get size").size}}$webidl2js.makeEnumerable(URLSearchParams2.
prototype,$enumerablePrototypeMembers),Object.defineProperties(URLSearchParams2.prototype,{[Symbol.toStringTag]:{
value:"URLSearchParams",configurable:!0},[Symbol.iterator]:{value:URLSearchParams2.prototype.entries,
configurable:!0,writable:!0}}),ctorRegistry[interfaceName]=URLSearchParams2,ctorRegistry["URLSearchP\
arams Iterator"]=Object.create(ctorRegistry["%IteratorPrototype%"],{[Symbol.toStringTag]:{configurable:!0,
value:"URLSearchParams Iterator"}}),$webidl2js.define(ctorRegistry["URLSearchParams Iterator"],{next(){
let internal=this&&this[$webidl2js.iterInternalSymbol];if(!internal)throw new globalObject.TypeError(
"next() called on a value that is not a URLSearchParams iterator object");let{target,kind,index}=internal,
values=Array.from(target),len=values.length;if(index>=len)return newObjectInRealm(globalObject,{value:void 0,
done:!0});let pair=values[index];return internal.index=index+1,newObjectInRealm(globalObject,$webidl2js.
iteratorResult(pair.map($webidl2js.tryWrapperForImpl),kind))}}),Object.defineProperty(globalObject,interfaceName,
{configurable:!0,writable:!0,value:URLSearchParams2})};var Impl=require_URLSearchParams_impl()}});var require_URL_impl=__commonJS({"node_modules/whatwg-url/lib/URL-impl.js"(exports2){"use strict";var usm=require_url_state_machine(),
urlencoded=require_urlencoded(),URLSearchParams2=require_URLSearchParams(),URL2=require_URL();exports2.
implementation=class{constructor(globalObject,[url,base]){let parsedBase=null;if(base!==void 0&&(parsedBase=
usm.basicURLParse(base),parsedBase===null))throw new TypeError(`Invalid base URL: ${base}`);let parsedURL=usm.
basicURLParse(url,{baseURL:parsedBase});if(parsedURL===null)throw new TypeError(`Invalid URL: ${url}`);
let query=parsedURL.query!==null?parsedURL.query:"";this._url=parsedURL,this._query=URLSearchParams2.
createImpl(globalObject,[query],{doNotStripQMark:!0}),this._query._url=this}static parse(globalObject,input,base){
try{return URL2.createImpl(globalObject,[input,base])}catch{return null}}static canParse(url,base){let parsedBase=null;
return!(base!==void 0&&(parsedBase=usm.basicURLParse(base),parsedBase===null)||usm.basicURLParse(url,
{baseURL:parsedBase})===null)}get href(){return usm.serializeURL(this._url)}set href(v){let parsedURL=usm.
basicURLParse(v);if(parsedURL===null)throw new TypeError(`Invalid URL: ${v}`);this._url=parsedURL,this.
_query._list.splice(0);let{query}=parsedURL;query!==null&&(this._query._list=urlencoded.parseUrlencodedString(
query))}get origin(){return usm.serializeURLOrigin(this._url)}get protocol(){return`${this._url.scheme}\
:`}set protocol(v){usm.basicURLParse(`${v}:`,{url:this._url,stateOverride:"scheme start"})}get username(){
return this._url.username}set username(v){usm.cannotHaveAUsernamePasswordPort(this._url)||usm.setTheUsername(
this._url,v)}get password(){return this._url.password}set password(v){usm.cannotHaveAUsernamePasswordPort(
this._url)||usm.setThePassword(this._url,v)}get host(){let url=this._url;return url.host===null?"":url.
port===null?usm.serializeHost(url.host):`${usm.serializeHost(url.host)}:${usm.serializeInteger(url.port)}`}set host(v){
usm.hasAnOpaquePath(this._url)||usm.basicURLParse(v,{url:this._url,stateOverride:"host"})}get hostname(){
return this._url.host===null?"":usm.serializeHost(this._url.host)}set hostname(v){usm.hasAnOpaquePath(
this._url)||usm.basicURLParse(v,{url:this._url,stateOverride:"hostname"})}get port(){return this._url.
port===null?"":usm.serializeInteger(this._url.port)}set port(v){usm.cannotHaveAUsernamePasswordPort(
this._url)||(v===""?this._url.port=null:usm.basicURLParse(v,{url:this._url,stateOverride:"port"}))}get pathname(){
return usm.serializePath(this._url)}set pathname(v){usm.hasAnOpaquePath(this._url)||(this._url.path=
[],usm.basicURLParse(v,{url:this._url,stateOverride:"path start"}))}get search(){return this._url.query===
null||this._url.query===""?"":`?${this._url.query}`}set search(v){let url=this._url;if(v===""){url.query=
null,this._query._list=[];return}let input=v[0]==="?"?v.substring(1):v;url.query="",usm.basicURLParse(
input,{url,stateOverride:"query"}),this._query._list=urlencoded.parseUrlencodedString(url.query)}get searchParams(){
return this._query}get hash(){return this._url.fragment===null||this._url.fragment===""?"":`#${this.
_url.fragment}`}set hash(v){if(v===""){this._url.fragment=null;return}let input=v[0]==="#"?v.substring(
1):v;this._url.fragment="",usm.basicURLParse(input,{url:this._url,stateOverride:"fragment"})}toJSON(){
return this.href}}}});var require_URL=__commonJS({"node_modules/whatwg-url/lib/URL.js"(exports2){"use strict";var $conversions=require_lib(),
$webidl2js=require_webidl2js_internals(),$enumerablePrototypeMembers=["toJSON","href","toString","or\
igin","protocol","username","password","host","hostname","port","pathname","search","searchParams","\
hash"],$enumerableStaticMembers=["parse","canParse"],ctorRegistrySymbol=$webidl2js.ctorRegistrySymbol,
interfaceName="URL",$interfaceDescriptor=$webidl2js.createInterfaceDescriptor();exports2.interfaceDescriptor=
$interfaceDescriptor;function $requireImpl(wrapper,globalObject,context){return $webidl2js.requireImplForWrapper(
wrapper,$interfaceDescriptor,globalObject,interfaceName,context)}exports2.is=value=>$webidl2js.implForWrapperWithInterface(
value,$interfaceDescriptor)!==null;exports2.isImpl=value=>$webidl2js.isObject(value)&&value instanceof
Impl.implementation;exports2.convert=(globalObject,value,{context="The provided value"}={})=>{let impl=$webidl2js.
implForWrapperWithInterface(value,$interfaceDescriptor);if(impl!==null)return impl;throw new globalObject.
TypeError(`${context} is not of type 'URL'.`)};function makeWrapper(globalObject,newTarget){let proto;
return newTarget!==void 0&&(proto=newTarget.prototype),$webidl2js.isObject(proto)||(proto=globalObject[ctorRegistrySymbol].
URL.prototype),Object.create(proto)}exports2.create=(globalObject,constructorArgs,privateData)=>{let wrapper=makeWrapper(
globalObject);return exports2.setup(wrapper,globalObject,constructorArgs,privateData)};exports2.createImpl=
(globalObject,constructorArgs,privateData)=>{let wrapper=exports2.create(globalObject,constructorArgs,
privateData);return $webidl2js.implForWrapper(wrapper)};exports2._internalSetup=(wrapper,globalObject)=>{};
exports2.setup=(wrapper,globalObject,constructorArgs=[],privateData={})=>{privateData.wrapper=wrapper,
exports2._internalSetup(wrapper,globalObject);let impl=new Impl.implementation(globalObject,constructorArgs,
privateData);return $webidl2js.registerWrapper(wrapper,impl,$interfaceDescriptor),impl[$webidl2js.wrapperSymbol]=
wrapper,Impl.init&&Impl.init(impl),wrapper};exports2.new=(globalObject,newTarget)=>{let wrapper=makeWrapper(
globalObject,newTarget);exports2._internalSetup(wrapper,globalObject);let impl=Object.create(Impl.implementation.
prototype);return $webidl2js.registerWrapper(wrapper,impl,$interfaceDescriptor),impl[$webidl2js.wrapperSymbol]=
wrapper,Impl.init&&Impl.init(impl),impl};var exposed=new Set(["Window","Worker"]);exports2.install=(globalObject,globalNames)=>{
if(!globalNames.some(globalName=>exposed.has(globalName)))return;let ctorRegistry=$webidl2js.initCtorRegistry(
globalObject);class URL2{constructor(url){if(arguments.length<1)throw new globalObject.TypeError(`Fa\
iled to construct 'URL': 1 argument required, but only ${arguments.length} present.`);let args=[];{let curArg=arguments[0];
curArg=$conversions.USVString(curArg,{context:"Failed to construct 'URL': parameter 1",globals:globalObject}),
args.push(curArg)}{let curArg=arguments[1];curArg!==void 0&&(curArg=$conversions.USVString(curArg,{context:"\
Failed to construct 'URL': parameter 2",globals:globalObject})),args.push(curArg)}return exports2.setup(
Object.create(new.target.prototype),globalObject,args)}toJSON(){return $requireImpl(this??globalObject,
globalObject,"toJSON").toJSON()}get href(){return $requireImpl(this??globalObject,globalObject,"get \
href").href}set href(V){let $impl=$requireImpl(this??globalObject,globalObject,"set href");V=$conversions.
USVString(V,{context:"Failed to set the 'href' property on 'URL': The provided value",globals:globalObject}),
$impl.href=V}toString(){return $requireImpl(this,globalObject,"toString").href}get origin(){return $requireImpl(
this??globalObject,globalObject,"get origin").origin}get protocol(){return $requireImpl(this??globalObject,
globalObject,"get protocol").protocol}set protocol(V){let $impl=$requireImpl(this??globalObject,globalObject,
"set protocol");V=$conversions.USVString(V,{context:"Failed to set the 'protocol' property on 'URL':\
 The provided value",globals:globalObject}),$impl.protocol=V}get username(){return $requireImpl(this??
globalObject,globalObject,"get username").username}set username(V){let $impl=$requireImpl(this??globalObject,
globalObject,"set username");V=$conversions.USVString(V,{context:"Failed to set the 'username' prope\
rty on 'URL': The provided value",globals:globalObject}),$impl.username=V}get password(){return $requireImpl(
this??globalObject,globalObject,"get password").password}set password(V){let $impl=$requireImpl(this??
globalObject,globalObject,"set password");V=$conversions.USVString(V,{context:"Failed to set the 'pa\
ssword' property on 'URL': The provided value",globals:globalObject}),$impl.password=V}get host(){return $requireImpl(
this??globalObject,globalObject,"get host").host}set host(V){let $impl=$requireImpl(this??globalObject,
globalObject,"set host");V=$conversions.USVString(V,{context:"Failed to set the 'host' property on '\
URL': The provided value",globals:globalObject}),$impl.host=V}get hostname(){return $requireImpl(this??
globalObject,globalObject,"get hostname").hostname}set hostname(V){let $impl=$requireImpl(this??globalObject,
globalObject,"set hostname");V=$conversions.USVString(V,{context:"Failed to set the 'hostname' prope\
rty on 'URL': The provided value",globals:globalObject}),$impl.hostname=V}get port(){return $requireImpl(
this??globalObject,globalObject,"get port").port}set port(V){let $impl=$requireImpl(this??globalObject,
globalObject,"set port");V=$conversions.USVString(V,{context:"Failed to set the 'port' property on '\
URL': The provided value",globals:globalObject}),$impl.port=V}get pathname(){return $requireImpl(this??
globalObject,globalObject,"get pathname").pathname}set pathname(V){let $impl=$requireImpl(this??globalObject,
globalObject,"set pathname");V=$conversions.USVString(V,{context:"Failed to set the 'pathname' prope\
rty on 'URL': The provided value",globals:globalObject}),$impl.pathname=V}get search(){return $requireImpl(
this??globalObject,globalObject,"get search").search}set search(V){let $impl=$requireImpl(this??globalObject,
globalObject,"set search");V=$conversions.USVString(V,{context:"Failed to set the 'search' property \
on 'URL': The provided value",globals:globalObject}),$impl.search=V}get searchParams(){let $impl=$requireImpl(
this??globalObject,globalObject,"get searchParams");return $webidl2js.getSameObject(this,"searchPara\
ms",()=>$webidl2js.tryWrapperForImpl($impl.searchParams))}get hash(){return $requireImpl(this??globalObject,
globalObject,"get hash").hash}set hash(V){let $impl=$requireImpl(this??globalObject,globalObject,"se\
t hash");V=$conversions.USVString(V,{context:"Failed to set the 'hash' property on 'URL': The provid\
ed value",globals:globalObject}),$impl.hash=V}static parse(url){if(arguments.length<1)throw new globalObject.
TypeError(`Failed to execute 'parse' on 'URL': 1 argument required, but only ${arguments.length} pre\
sent.`);let args=[];{let curArg=arguments[0];curArg=$conversions.USVString(curArg,{context:"Failed t\
o execute 'parse' on 'URL': parameter 1",globals:globalObject}),args.push(curArg)}{let curArg=arguments[1];
curArg!==void 0&&(curArg=$conversions.USVString(curArg,{context:"Failed to execute 'parse' on 'URL':\
 parameter 2",globals:globalObject})),args.push(curArg)}return $webidl2js.tryWrapperForImpl(Impl.implementation.
parse(globalObject,...args))}static canParse(url){if(arguments.length<1)throw new globalObject.TypeError(
`Failed to execute 'canParse' on 'URL': 1 argument required, but only ${arguments.length} present.`);
let args=[];{let curArg=arguments[0];curArg=$conversions.USVString(curArg,{context:"Failed to execut\
e 'canParse' on 'URL': parameter 1",globals:globalObject}),args.push(curArg)}{let curArg=arguments[1];
curArg!==void 0&&(curArg=$conversions.USVString(curArg,{context:"Failed to execute 'canParse' on 'UR\
L': parameter 2",globals:globalObject})),args.push(curArg)}return Impl.implementation.canParse(...args)}}
$webidl2js.makeEnumerable(URL2.prototype,$enumerablePrototypeMembers),Object.defineProperties(URL2.prototype,
{[Symbol.toStringTag]:{value:"URL",configurable:!0}}),$webidl2js.makeEnumerable(URL2,$enumerableStaticMembers),
ctorRegistry[interfaceName]=URL2,Object.defineProperty(globalObject,interfaceName,{configurable:!0,writable:!0,
value:URL2}),globalNames.includes("Window")&&Object.defineProperty(globalObject,"webkitURL",{configurable:!0,
writable:!0,value:URL2})};var Impl=require_URL_impl()}});var require_webidl2js_wrapper=__commonJS({"node_modules/whatwg-url/webidl2js-wrapper.js"(exports2){"\
use strict";var URL2=require_URL(),URLSearchParams2=require_URLSearchParams();exports2.URL=URL2;exports2.
URLSearchParams=URLSearchParams2}});var require_url_string_validator=__commonJS({"node_modules/whatwg-url/lib/url-string-validator.js"(exports2,module2){
"use strict";var infra=require_infra(),{domainParser,endsInANumber,failure,forbiddenHostCodePoints,isPercentEncodedByteAt,
isSpecialSchemeExceptFile,isURLCodePoint,p}=require_url_miscellaneous(),{hasAnOpaquePath}=require_url_state_machine(),
pathSegmentExcludedCodePoints=new Set([p("/"),p("?")]),opaquePathExcludedCodePoints=new Set([p("?")]);
function splitOffFragment(input){let fragmentStart=input.indexOf("#");return fragmentStart===-1?{beforeFragment:input,
fragment:null}:{beforeFragment:input.substring(0,fragmentStart),fragment:input.substring(fragmentStart+
1)}}function splitOffQuery(input){let queryStart=input.indexOf("?");return queryStart===-1?{beforeQuery:input,
query:null}:{beforeQuery:input.substring(0,queryStart),query:input.substring(queryStart+1)}}function isValidURLString(input,options={}){
let baseURL=options.baseURL??null;return isValidAbsoluteURLWithFragmentString(input)||baseURL!==null&&
isValidRelativeURLWithFragmentString(input,baseURL)}function isValidAbsoluteURLWithFragmentString(input){
let{beforeFragment,fragment}=splitOffFragment(input);return(fragment===null||isValidURLFragmentString(
fragment))&&isValidAbsoluteURLString(beforeFragment)}function isValidAbsoluteURLString(input){let{beforeQuery,
query}=splitOffQuery(input);if(query!==null&&!isValidURLQueryString(query))return!1;let schemeMatch=/^([A-Za-z][A-Za-z0-9+.-]*):/u.
exec(beforeQuery);if(schemeMatch===null)return!1;let scheme=schemeMatch[1].toLowerCase(),afterScheme=beforeQuery.
substring(schemeMatch[0].length);return isSpecialSchemeExceptFile(scheme)?isValidSchemeRelativeSpecialURLString(
afterScheme):scheme==="file"?isValidSchemeRelativeFileURLString(afterScheme):isValidSchemeRelativeURLString(
afterScheme)||isValidPathAbsoluteNonAuthorityURLString(afterScheme)||isValidOpaquePathURLString(afterScheme)}
function isValidRelativeURLWithFragmentString(input,baseURL){if(hasAnOpaquePath(baseURL))return input.
startsWith("#")&&isValidURLFragmentString(input.substring(1));let{beforeFragment,fragment}=splitOffFragment(
input);return isValidRelativeURLString(beforeFragment,baseURL)&&(fragment===null||isValidURLFragmentString(
fragment))}function isValidRelativeURLString(input,baseURL){let{beforeQuery,query}=splitOffQuery(input),
hasValidQuery=query===null||isValidURLQueryString(query);return isValidPathAbsoluteNonAuthorityURLString(
beforeQuery)||isValidPathRelativeSchemeLessURLString(beforeQuery)?hasValidQuery:isSpecialSchemeExceptFile(
baseURL.scheme)?isValidSchemeRelativeSpecialURLString(beforeQuery)&&hasValidQuery:baseURL.scheme==="\
file"?isValidSchemeRelativeFileURLString(beforeQuery)&&hasValidQuery:isValidSchemeRelativeURLString(
beforeQuery)&&hasValidQuery}function isValidSchemeRelativeSpecialURLString(input){if(!input.startsWith(
"//"))return!1;let{authority,path}=splitOffPath(input.substring(2));return isValidHostAndPortString(
authority,isValidHostString)&&(path===null||isValidPathAbsoluteURLString(path))}function isValidSchemeRelativeURLString(input){
if(!input.startsWith("//"))return!1;let{authority,path}=splitOffPath(input.substring(2));return isValidOpaqueHostAndPortString(
authority)&&(path===null||isValidPathAbsoluteURLString(path))}function isValidSchemeRelativeFileURLString(input){
if(!input.startsWith("//"))return!1;let afterSlashes=input.substring(2);return afterSlashes===""||isValidHostAndPathAbsoluteURLString(
afterSlashes)||isValidPathAbsoluteURLString(afterSlashes)}function isValidHostAndPathAbsoluteURLString(input){
let{authority,path}=splitOffPath(input);return isValidHostString(authority)&&(path===null||isValidPathAbsoluteURLString(
path))}function splitOffPath(input){let pathStart=input.indexOf("/");return pathStart===-1?{authority:input,
path:null}:{authority:input.substring(0,pathStart),path:input.substring(pathStart)}}function isValidHostAndPortString(input,isValidHost){
let parsed=splitHostAndPort(input);return parsed!==null&&parsed.host!==""&&isValidHost(parsed.host)&&
(parsed.port===null||isValidURLPortString(parsed.port))}function isValidOpaqueHostAndPortString(input){
if(input==="")return!0;let parsed=splitHostAndPort(input);return parsed!==null&&parsed.host!==""&&isValidOpaqueHostString(
parsed.host)&&(parsed.port===null||isValidURLPortString(parsed.port))}function splitHostAndPort(input){
if(input.startsWith("[")){let hostEnd=input.indexOf("]");if(hostEnd===-1)return null;let rest=input.
substring(hostEnd+1);return rest!==""&&!rest.startsWith(":")?null:{host:input.substring(0,hostEnd+1),
port:rest===""?null:rest.substring(1)}}let portStart=input.indexOf(":");return portStart===-1?{host:input,
port:null}:{host:input.substring(0,portStart),port:input.substring(portStart+1)}}function isValidHostString(input){
return isValidDomainString(input)||isValidIPv4AddressString(input)||isValidBracketedIPv6AddressString(
input)}function isValidDomainString(input){let domain=domainParser(input,null,!0);return domain!==failure&&
!endsInANumber(domain)}function isValidIPv4AddressString(input){let pieces=input.split(".");return pieces.
length===4&&pieces.every(isValidIPv4AddressPieceString)}function isValidIPv4AddressPieceString(input){
if(input===""||input.length>3)return!1;for(let i=0;i<input.length;++i)if(!infra.isASCIIDigit(input.codePointAt(
i)))return!1;return input.length>1&&input[0]==="0"?!1:Number(input)<=255}function isValidBracketedIPv6AddressString(input){
return input.startsWith("[")&&input.endsWith("]")&&isValidIPv6AddressString(input.substring(1,input.
length-1))}function isValidIPv6AddressString(input){return getIPv6PiecesStringEffectiveLength(input)===
8||getIPv6PiecesAndIPv4StringEffectiveLength(input)===8||isValidCompressedIPv6AddressString(input)}function isValidCompressedIPv6AddressString(input){
let compressionIndex=input.indexOf("::");if(compressionIndex===-1||compressionIndex!==input.lastIndexOf(
"::"))return!1;let preceding=input.substring(0,compressionIndex),following=input.substring(compressionIndex+
2),precedingLength=getOptionalIPv6PiecesStringEffectiveLength(preceding),followingLength=getOptionalIPv6PiecesOrPiecesAndIPv4StringEffectiveLength(
following);return precedingLength===failure||followingLength===failure?!1:precedingLength+followingLength<=
7}function getOptionalIPv6PiecesStringEffectiveLength(input){return input===""?0:getIPv6PiecesStringEffectiveLength(
input)}function getOptionalIPv6PiecesOrPiecesAndIPv4StringEffectiveLength(input){return input===""?0:
getIPv6PiecesOrPiecesAndIPv4StringEffectiveLength(input)}function getIPv6PiecesOrPiecesAndIPv4StringEffectiveLength(input){
return isValidIPv6PiecesString(input)?getIPv6PiecesStringEffectiveLength(input):isValidIPv6PiecesAndIPv4String(
input)?getIPv6PiecesAndIPv4StringEffectiveLength(input):failure}function isValidIPv6PiecesAndIPv4String(input){
if(isValidIPv4AddressString(input))return!0;let ipv4SeparatorIndex=input.lastIndexOf(":");return ipv4SeparatorIndex===
-1?!1:isValidIPv6PiecesString(input.substring(0,ipv4SeparatorIndex))&&isValidIPv4AddressString(input.
substring(ipv4SeparatorIndex+1))}function getIPv6PiecesAndIPv4StringEffectiveLength(input){if(!isValidIPv6PiecesAndIPv4String(
input))return failure;let ipv4SeparatorIndex=input.lastIndexOf(":");return ipv4SeparatorIndex===-1?2:
getIPv6PiecesStringEffectiveLength(input.substring(0,ipv4SeparatorIndex))+2}function isValidIPv6PiecesString(input){
return input===""?!1:input.split(":").every(isValidIPv6PieceString)}function getIPv6PiecesStringEffectiveLength(input){
return isValidIPv6PiecesString(input)?input.split(":").length:failure}function isValidIPv6PieceString(input){
if(input===""||input.length>4)return!1;for(let i=0;i<input.length;++i)if(!infra.isASCIIHex(input.codePointAt(
i)))return!1;return parseInt(input,16)<=65535&&(input.length===1||input[0]!=="0")}function isValidOpaqueHostString(input){
return isValidBracketedIPv6AddressString(input)||input!==""&&isValidURLUnits(input,forbiddenHostCodePoints)}
function isValidURLPortString(input){return input===""?!0:/^[0-9]+$/u.test(input)?Number(input)<=65535:
!1}function isValidPathAbsoluteURLString(input){return input.startsWith("/")&&input.substring(1).split(
"/").every(isValidURLPathSegmentString)}function isValidPathAbsoluteNonAuthorityURLString(input){return isValidPathAbsoluteURLString(
input)&&!input.startsWith("//")}function isValidPathRelativeURLString(input){return!input.startsWith(
"/")&&input.split("/").every(isValidURLPathSegmentString)}function isValidURLPathSegmentString(input){
return isValidURLUnits(input,pathSegmentExcludedCodePoints)}function isValidPathRelativeSchemeLessURLString(input){
return isValidPathRelativeURLString(input)&&!/^[A-Za-z][A-Za-z0-9+.-]*:/u.test(input)}function isValidOpaquePathURLString(input){
return(input===""||input[0]!=="/")&&isValidURLUnits(input,opaquePathExcludedCodePoints)}function isValidURLQueryString(input){
return isValidURLUnits(input)}function isValidURLFragmentString(input){return isValidURLUnits(input)}
function isValidURLUnits(input,excludedCodePoints=new Set){for(let i=0;i<input.length;){if(input[i]===
"%"){if(!isPercentEncodedByteAt(input,i))return!1;i+=3;continue}let codePoint=input.codePointAt(i);if(!isURLCodePoint(
codePoint)||excludedCodePoints.has(codePoint))return!1;i+=codePoint>65535?2:1}return!0}module2.exports=
{isValidURLString}}});var require_whatwg_url=__commonJS({"node_modules/whatwg-url/index.js"(exports2){"use strict";var{URL:URL2,
URLSearchParams:URLSearchParams2}=require_webidl2js_wrapper(),urlStateMachine=require_url_state_machine(),
percentEncoding=require_percent_encoding(),urlStringValidator=require_url_string_validator(),sharedGlobalObject={
Array,Object,Promise,String,TypeError};URL2.install(sharedGlobalObject,["Window"]);URLSearchParams2.
install(sharedGlobalObject,["Window"]);exports2.URL=sharedGlobalObject.URL;exports2.URLSearchParams=
sharedGlobalObject.URLSearchParams;exports2.parseURL=urlStateMachine.parseURL;exports2.parseURLWithValidationErrors=
urlStateMachine.parseURLWithValidationErrors;exports2.isValidURLString=urlStringValidator.isValidURLString;
exports2.basicURLParse=urlStateMachine.basicURLParse;exports2.serializeURL=urlStateMachine.serializeURL;
exports2.serializePath=urlStateMachine.serializePath;exports2.serializeHost=urlStateMachine.serializeHost;
exports2.serializeInteger=urlStateMachine.serializeInteger;exports2.serializeURLOrigin=urlStateMachine.
serializeURLOrigin;exports2.setTheUsername=urlStateMachine.setTheUsername;exports2.setThePassword=urlStateMachine.
setThePassword;exports2.cannotHaveAUsernamePasswordPort=urlStateMachine.cannotHaveAUsernamePasswordPort;
exports2.hasAnOpaquePath=urlStateMachine.hasAnOpaquePath;exports2.percentDecodeString=percentEncoding.
percentDecodeString;exports2.percentDecodeBytes=percentEncoding.percentDecodeBytes}});var{URL,URLSearchParams}=require_whatwg_url(),show=Symbol.for("nodejs.util.inspect.custom");Object.defineProperty(
URL.prototype,show,{value(depth,options,inspect){if(depth<0)return`[${this.constructor.name}]`;let{href,
origin,protocol,username,password,host:host2,hostname,port,pathname,search,searchParams,hash}=this,all={
href,origin,protocol,username,password,host:host2,hostname,port,pathname,search,searchParams,hash};return`${this.
constructor.name} ${inspect(all,{...options,depth})}`},writable:!0,configurable:!0});Object.defineProperty(
URLSearchParams.prototype,show,{value(depth,options,inspect){let all=[...this].map(([key,value])=>`${inspect(
key,options)} => ${inspect(value,options)}`);return all.length===0?"URLSearchParams {}":`URLSearchPa\
rams { ${all.join(", ")} }`},writable:!0,configurable:!0});module.exports=core.named({URL,URLSearchParams});
return module.exports})
