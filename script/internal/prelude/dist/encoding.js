(function(host,core){"use strict";var module={exports:{}},exports=module.exports,require=core.module;function bytesOf(input){if(input instanceof Uint8Array)return input;if(input===void 0)return new Uint8Array;
if(ArrayBuffer.isView(input))return new Uint8Array(input.buffer,input.byteOffset,input.byteLength);if(input instanceof
ArrayBuffer||input instanceof SharedArrayBuffer)return new Uint8Array(input);throw core.fail(TypeError,
"ERR_INVALID_ARG_TYPE",'The "input" argument must be an instance of ArrayBuffer or ArrayBufferView.')}
var TextEncoder=class{get encoding(){return"utf-8"}encode(text=""){return host.utf8Encode(String(text))}encodeInto(text,dest){
if(!(dest instanceof Uint8Array))throw core.fail(TypeError,"ERR_INVALID_ARG_TYPE",'The "dest" argume\
nt must be an instance of Uint8Array.');let read=0,written=0;for(let char of String(text)){let code=char.
codePointAt(0),size=code<128?1:code<2048?2:code<65536?3:4;if(written+size>dest.length)break;read+=char.
length,written+=size}return dest.set(host.utf8Encode(String(text).slice(0,read))),{read,written}}},labels={
"utf-8":["utf-8","utf8","unicode-1-1-utf-8","unicode11utf8","unicode20utf8","x-unicode20utf8"],"utf-\
16le":["utf-16le","utf-16","ucs-2","csunicode","iso-10646-ucs-2","unicode","unicodefeff"],"utf-16be":[
"utf-16be","unicodefffe"],"windows-1252":["latin1","ascii","us-ascii","iso-8859-1","iso8859-1","iso_\
8859-1","l1","windows-1252","cp1252","x-cp1252"]},encodings=new Map(Object.entries(labels).flatMap(([
name,all])=>all.map(label=>[label,name]))),unfinished={"utf-8"(bytes){for(let back=1;back<=Math.min(
3,bytes.length);back++){let byte=bytes[bytes.length-back];if(byte<128)return 0;if(byte>=192)return back<
(byte<224?2:byte<240?3:byte<245?4:0)?back:0}return 0},"utf-16le":bytes=>unfinished16(bytes,1),"utf-1\
6be":bytes=>unfinished16(bytes,0),"windows-1252":()=>0};function unfinished16(bytes,high){let odd=bytes.
length%2,last=bytes.length-odd-2;return last>=0&&(bytes[last+high]&252)===216?odd+2:odd}var invalid=encoding=>core.
fail(TypeError,"ERR_ENCODING_INVALID_ENCODED_DATA",`The encoded data was not valid for encoding ${encoding}`);
function decode8(bytes,fatal,ignoreBOM){try{return host.utf8Decode(bytes,fatal,ignoreBOM)}catch(err){
throw err.code==="EILSEQ"?invalid("utf-8"):err}}function decode16(bytes,little,fatal){let units=[];for(let i=0;i+
1<bytes.length;i+=2)units.push(little?bytes[i]|bytes[i+1]<<8:bytes[i]<<8|bytes[i+1]);let text=characters(
units)+(bytes.length%2?"�":"");if(fatal&&(bytes.length%2||!text.isWellFormed()))throw invalid(little?
"utf-16le":"utf-16be");return text.toWellFormed()}function characters(units){let text="";for(let i=0;i<
units.length;i+=4096)text+=String.fromCharCode.apply(null,units.slice(i,i+4096));return text}var quotes="\
€‚ƒ„…†‡ˆ‰Š‹ŒŽ‘’“”•–—˜™š›œžŸ",TextDecoder=class{#encoding;#fatal;#ignoreBOM;#rest=new Uint8Array;#begun=!1;constructor(label="\
utf-8",options={}){if(this.#encoding=encodings.get(String(label).trim().toLowerCase()),this.#encoding===
void 0)throw core.fail(RangeError,"ERR_ENCODING_NOT_SUPPORTED",`The "${label}" encoding is not suppo\
rted`);this.#fatal=!!options?.fatal,this.#ignoreBOM=!!options?.ignoreBOM}get encoding(){return this.#encoding}get fatal(){
return this.#fatal}get ignoreBOM(){return this.#ignoreBOM}decode(input,options){if(options===void 0&&
!this.#begun&&this.#rest.length===0)return this.#text(bytesOf(input),this.#ignoreBOM);let bytes=bytesOf(
input);if(this.#rest.length>0){let both=new Uint8Array(this.#rest.length+bytes.length);both.set(this.#rest),
both.set(bytes,this.#rest.length),bytes=both,this.#rest=new Uint8Array}let stream=!!options?.stream,
keep=stream?unfinished[this.#encoding](bytes):0;keep>0&&(this.#rest=bytes.slice(bytes.length-keep),bytes=
bytes.subarray(0,bytes.length-keep));let first=!this.#begun;return this.#begun=stream&&(this.#begun||
bytes.length>0),this.#text(bytes,this.#ignoreBOM||!first)}#text(bytes,ignoreBOM){if(this.#encoding===
"utf-8")return decode8(bytes,this.#fatal,ignoreBOM);if(this.#encoding==="windows-1252")return characters(
bytes).replace(/[\x80-\x9f]/g,char=>quotes[char.charCodeAt(0)-128]);let text=decode16(bytes,this.#encoding===
"utf-16le",this.#fatal);return!ignoreBOM&&text[0]==="\uFEFF"?text.slice(1):text}},wrongCharacter=message=>new(core.
part("dom")).DOMException(message,"InvalidCharacterError");function btoa(text){text=String(text);let bytes=new Uint8Array(
text.length);for(let i=0;i<text.length;i++){let code=text.charCodeAt(i);if(code>255)throw wrongCharacter(
"Invalid character");bytes[i]=code}return bytes.toBase64()}function atob(text){if(text=String(text).
replace(/[\t\n\f\r ]/g,""),text.length%4===0&&(text=text.replace(/={1,2}$/,"")),text.length%4===1||/[^A-Za-z0-9+/]/.
test(text))throw wrongCharacter("The string to be decoded is not correctly encoded.");return characters(
Uint8Array.fromBase64(text))}for(let Class of[TextEncoder,TextDecoder])Object.defineProperty(Class.prototype,
Symbol.toStringTag,{value:Class.name,configurable:!0});module.exports=core.named({TextEncoder,TextDecoder,
atob,btoa});
return module.exports})
