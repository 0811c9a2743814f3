(function(host,core){"use strict";var module={exports:{}},exports=module.exports,require=core.module;function getRandomValues(view){if(!ArrayBuffer.isView(view)||view instanceof DataView||view[Symbol.toStringTag].
startsWith("Float"))throw new DOMException("The data argument must be an integer-type TypedArray","T\
ypeMismatchError");if(view.byteLength>65536)throw new DOMException(`The requested length exceeds 65,\
536 bytes: ${view.byteLength}`,"QuotaExceededError");return new Uint8Array(view.buffer,view.byteOffset,
view.byteLength).set(host.random(view.byteLength)),view}function randomUUID(options){options!==void 0&&
core.part("options").read("crypto.randomUUID",options,{disableEntropyCache:core.part("options").hint});
let bytes=host.random(16);return bytes[6]=bytes[6]&15|64,bytes[8]=bytes[8]&63|128,bytes.toHex().replace(
/^(.{8})(.{4})(.{4})(.{4})/,"$1-$2-$3-$4-")}var crypto={getRandomValues,randomUUID};core.lazy(crypto,
"subtle",()=>core.part("subtle").subtle);module.exports={crypto};
return module.exports})
