(function(host,core){"use strict";var module={exports:{}},exports=module.exports,require=core.module;function escape(text){return encodeURIComponent(String(text).toWellFormed())}function unescape(text){
try{return decodeURIComponent(text)}catch{return host.decode(host.encode(String(text),"percent"),"ut\
f8")}}function value(v){return typeof v=="string"||typeof v=="bigint"||typeof v=="boolean"||typeof v==
"number"&&Number.isFinite(v)?String(v):""}function stringify(object,separator,equals,{encodeURIComponent:encodeURIComponent2=module.
exports.escape}={}){if(object===null||typeof object!="object")return"";let pair=(key,v)=>encodeURIComponent2(
key)+(equals||"=")+encodeURIComponent2(value(v));return Object.keys(object).flatMap(key=>[object[key]].
flat(1).map(v=>pair(key,v))).join(separator||"&")}function parse(text,separator,equals,{maxKeys=1e3,
decodeURIComponent:decodeURIComponent2=module.exports.unescape}={}){let out=Object.create(null);if(separator||=
"&",equals||="=",typeof text!="string"||text==="")return out;let decode=part=>decodeURIComponent2(part.
replaceAll("+"," "));for(let part of text.split(separator,maxKeys>0?maxKeys:void 0)){if(part==="")continue;
let at=part.indexOf(equals),key=decode(at<0?part:part.slice(0,at)),v=at<0?"":decode(part.slice(at+equals.
length));out[key]=key in out?[out[key],v].flat():v}return out}module.exports={escape,unescape,stringify,
encode:stringify,parse,decode:parse};
return module.exports})
