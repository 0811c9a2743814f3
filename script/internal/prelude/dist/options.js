(function(host,core){"use strict";var module={exports:{}},exports=module.exports,require=core.module;function read(operation,given,readers){if((given==null||typeof given=="number")&&(given={}),typeof given!=
"object")throw wrongType(labelOf(operation,"options"),"an object",given);let options={};for(let name in readers){
let value=given[name]??void 0;(value!==void 0||readers[name].required)&&(options[name]=readers[name](
value,labelOf(operation,name)))}return options}var ifObject=given=>typeof given=="object"?given:void 0,
labelOf=(operation,name)=>`${operation}: "${name}"`,show=value=>core.part("inspect").inspect(value,{
depth:0}),wrongType=(label,wanted,value)=>core.fail(TypeError,"ERR_INVALID_ARG_TYPE",`${label} must \
be ${wanted}. Received ${value===null?"null":`type ${typeof value}`}`),wrongValue=(label,wanted,value)=>core.
fail(TypeError,"ERR_INVALID_ARG_VALUE",`${label} must be ${wanted}. Received ${show(value)}`),unavailable=(label,advice)=>core.
fail(Error,"ERR_FEATURE_UNAVAILABLE",`${label} is not supported in scripts${advice===void 0?"":`; ${advice}`}`),
hint=()=>{};function unsupported(_,label){throw unavailable(label)}var required=reader=>Object.assign(
(value,label)=>reader(value,label),{required:!0}),typed=type=>(value,label)=>{if(typeof value!==type)
throw wrongType(label,`of type ${type}`,value);return value},string=typed("string"),callback=typed("\
function"),oneOf=(...values)=>(value,label)=>{if(!values.includes(value))throw wrongValue(label,`one\
 of ${values.map(show).join(", ")}`,value);return value},integer=(min,max=Number.MAX_SAFE_INTEGER)=>(value,label)=>{
if(typeof value!="number")throw wrongType(label,"of type number",value);if(Number.isInteger(value)&&
value>=min&&value<=max)return value;throw core.fail(RangeError,"ERR_OUT_OF_RANGE",`${label} must be \
an integer from ${min} to ${max}. Received ${value}`)};function encoding(value,label){if(value!==""){
if(value!=="buffer"&&!core.part("buffer").Buffer.isEncoding(value))throw wrongValue(label,"an encodi\
ng",value);return value}}function signal(value,label){if(typeof value!="object"||!("aborted"in value))
throw wrongType(label,"an AbortSignal",value);return value}var isBytes=value=>ArrayBuffer.isView(value)||
value instanceof ArrayBuffer||value instanceof SharedArrayBuffer;function view(value,label){if(ArrayBuffer.
isView(value))return new Uint8Array(value.buffer,value.byteOffset,value.byteLength);if(isBytes(value))
return new Uint8Array(value);throw wrongType(label,"a Buffer, TypedArray, DataView or ArrayBuffer",value)}
function bytes(value,label,encoding2){if(isBytes(value))return view(value,label);if(typeof value!="s\
tring")throw wrongType(label,"a string, Buffer, TypedArray, DataView or ArrayBuffer",value);return encoding2===
void 0||encoding2==="buffer"?host.encode(value,"utf8"):view(core.part("buffer").Buffer.from(value,encoding2),
label)}function encode(data,encoding2){let buffer=core.part("buffer").Buffer.from(data.buffer);return!encoding2||
encoding2==="buffer"?buffer:buffer.toString(encoding2)}function promisedAs(call,...names){let value=(...args)=>new Promise(
(resolve,reject)=>{call(...args,(err,...results)=>err?reject(err):resolve(Object.fromEntries(names.map(
(name,i)=>[name,results[i]]))))});Object.defineProperty(call,Symbol.for("nodejs.util.promisify.custo\
m"),{value})}module.exports={read,ifObject,labelOf,wrongType,wrongValue,unavailable,hint,unsupported,
required,string,callback,oneOf,integer,encoding,signal,view,bytes,isBytes,encode,promisedAs};
return module.exports})
