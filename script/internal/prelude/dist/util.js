(function(host,core){"use strict";var module={exports:{}},exports=module.exports,require=core.module;var{inspect,format,formatWithOptions,colours}=require("inspect"),custom=Symbol.for("nodejs.util.prom\
isify.custom");function wants(kind,name,value){if(typeof value!==kind)throw core.fail(TypeError,"ERR\
_INVALID_ARG_TYPE",`The "${name}" argument must be of type ${kind}. Received ${inspect(value)}`)}function promisify(call){
if(wants("function","original",call),call[custom])return call[custom];let promised=function(...args){
return new Promise((resolve,reject)=>{call.call(this,...args,(err,...values)=>err?reject(err):resolve(
values[0]))})};return Object.defineProperty(Object.setPrototypeOf(promised,Object.getPrototypeOf(call)),
custom,{value:promised})}promisify.custom=custom;function callbackify(call){return wants("function",
"original",call),function(...args){let done=args.pop();wants("function","last argument",done),call.apply(
this,args).then(value=>queueMicrotask(()=>done.call(this,null,value)),err=>queueMicrotask(()=>done.call(
this,err||Object.assign(new Error("Promise was rejected with a falsy value"),{reason:err}))))}}function inherits(Class,Super){
Object.defineProperty(Class,"super_",{value:Super,writable:!0,configurable:!0}),Object.setPrototypeOf(
Class.prototype,Super.prototype)}var warned=new Set;function deprecate(call,message,code){let said=!1;
return function(...args){return!said&&!(code&&warned.has(code))&&process.emitWarning(code?`[${code}]\
 ${message}`:message,"DeprecationWarning"),said=!0,warned.add(code),new.target?Reflect.construct(call,
args,new.target):call.apply(this,args)}}function debuglog(section){let asked=(process.env.NODE_DEBUG??
"").split(",").filter(Boolean).some(name=>new RegExp(`^${name.trim().replaceAll("*",".*")}$`,"i").test(
section));return Object.assign((...args)=>asked&&console.error(`${section.toUpperCase()} ${process.pid}\
: ${format(...args)}`),{enabled:asked})}var escapes=/[\u001b\u009b][[()#;?]*(?:(?:(?:;[-a-z\d/#&.:=?%@~_]+)*|[a-z\d]+(?:;[-a-z\d/#&.:=?%@~_]*)*)?\u0007|(?:\d{1,4}(?:;\d{0,4})*)?[\dA-PR-TZcf-nq-uy=><~])/gi;
function styleText(formats,text,{validateStream=!0,stream=process.stdout}={}){return validateStream&&
!colours(stream.fd)?text:[formats].flat().reverse().reduce((inner,name)=>{let code=inspect.colors[name];
if(!code)throw core.fail(TypeError,"ERR_INVALID_ARG_VALUE",`The argument 'format' must be one of the\
 colors of util.inspect. Received ${inspect(name)}`);return`\x1B[${code[0]}m${inner}\x1B[${code[1]}m`},
text)}module.exports={inspect,format,formatWithOptions,promisify,callbackify,inherits,deprecate,debuglog,
debug:debuglog,styleText,types:require("types"),isArray:Array.isArray,isDeepStrictEqual(a,b,skipPrototype){
return core.part("assert"),core.deepEqual(a,b,skipPrototype)},stripVTControlCharacters:text=>String(
text).replace(escapes,""),toUSVString:text=>String(text).toWellFormed()};for(let name of["TextEncode\
r","TextDecoder"])core.lazy(module.exports,name,()=>core.part("encoding")[name]);for(let name of["se\
tTimeout","setImmediate"])Object.defineProperty(core.timers[name],custom,{get:()=>core.part("timers").
promises[name],configurable:!0});
return module.exports})
