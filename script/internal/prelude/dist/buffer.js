(function(host,core){"use strict";var module={exports:{}},exports=module.exports,require=core.module;var __getOwnPropNames=Object.getOwnPropertyNames;var __commonJS=(cb,mod)=>function(){try{return mod||(0,cb[__getOwnPropNames(cb)[0]])((mod={exports:{}}).
exports,mod),mod.exports}catch(e){throw mod=0,e}};var require_base64_js=__commonJS({"node_modules/base64-js/index.js"(exports2){"use strict";exports2.
byteLength=byteLength2;exports2.toByteArray=toByteArray;exports2.fromByteArray=fromByteArray;var lookup=[],
revLookup=[],Arr=typeof Uint8Array<"u"?Uint8Array:Array,code="ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijkl\
mnopqrstuvwxyz0123456789+/";for(i=0,len=code.length;i<len;++i)lookup[i]=code[i],revLookup[code.charCodeAt(
i)]=i;var i,len;revLookup[45]=62;revLookup[95]=63;function getLens(b64){var len2=b64.length;if(len2%
4>0)throw new Error("Invalid string. Length must be a multiple of 4");var validLen=b64.indexOf("=");
validLen===-1&&(validLen=len2);var placeHoldersLen=validLen===len2?0:4-validLen%4;return[validLen,placeHoldersLen]}
function byteLength2(b64){var lens=getLens(b64),validLen=lens[0],placeHoldersLen=lens[1];return(validLen+
placeHoldersLen)*3/4-placeHoldersLen}function _byteLength(b64,validLen,placeHoldersLen){return(validLen+
placeHoldersLen)*3/4-placeHoldersLen}function toByteArray(b64){var tmp,lens=getLens(b64),validLen=lens[0],
placeHoldersLen=lens[1],arr=new Arr(_byteLength(b64,validLen,placeHoldersLen)),curByte=0,len2=placeHoldersLen>
0?validLen-4:validLen,i2;for(i2=0;i2<len2;i2+=4)tmp=revLookup[b64.charCodeAt(i2)]<<18|revLookup[b64.
charCodeAt(i2+1)]<<12|revLookup[b64.charCodeAt(i2+2)]<<6|revLookup[b64.charCodeAt(i2+3)],arr[curByte++]=
tmp>>16&255,arr[curByte++]=tmp>>8&255,arr[curByte++]=tmp&255;return placeHoldersLen===2&&(tmp=revLookup[b64.
charCodeAt(i2)]<<2|revLookup[b64.charCodeAt(i2+1)]>>4,arr[curByte++]=tmp&255),placeHoldersLen===1&&(tmp=
revLookup[b64.charCodeAt(i2)]<<10|revLookup[b64.charCodeAt(i2+1)]<<4|revLookup[b64.charCodeAt(i2+2)]>>
2,arr[curByte++]=tmp>>8&255,arr[curByte++]=tmp&255),arr}function tripletToBase64(num){return lookup[num>>
18&63]+lookup[num>>12&63]+lookup[num>>6&63]+lookup[num&63]}function encodeChunk(uint8,start,end){for(var tmp,
output=[],i2=start;i2<end;i2+=3)tmp=(uint8[i2]<<16&16711680)+(uint8[i2+1]<<8&65280)+(uint8[i2+2]&255),
output.push(tripletToBase64(tmp));return output.join("")}function fromByteArray(uint8){for(var tmp,len2=uint8.
length,extraBytes=len2%3,parts=[],maxChunkLength=16383,i2=0,len22=len2-extraBytes;i2<len22;i2+=maxChunkLength)
parts.push(encodeChunk(uint8,i2,i2+maxChunkLength>len22?len22:i2+maxChunkLength));return extraBytes===
1?(tmp=uint8[len2-1],parts.push(lookup[tmp>>2]+lookup[tmp<<4&63]+"==")):extraBytes===2&&(tmp=(uint8[len2-
2]<<8)+uint8[len2-1],parts.push(lookup[tmp>>10]+lookup[tmp>>4&63]+lookup[tmp<<2&63]+"=")),parts.join(
"")}}});var require_ieee754=__commonJS({"node_modules/ieee754/index.js"(exports2){exports2.read=function(buffer,offset,isLE,mLen,nBytes){
var e,m,eLen=nBytes*8-mLen-1,eMax=(1<<eLen)-1,eBias=eMax>>1,nBits=-7,i=isLE?nBytes-1:0,d=isLE?-1:1,s=buffer[offset+
i];for(i+=d,e=s&(1<<-nBits)-1,s>>=-nBits,nBits+=eLen;nBits>0;e=e*256+buffer[offset+i],i+=d,nBits-=8)
;for(m=e&(1<<-nBits)-1,e>>=-nBits,nBits+=mLen;nBits>0;m=m*256+buffer[offset+i],i+=d,nBits-=8);if(e===
0)e=1-eBias;else{if(e===eMax)return m?NaN:(s?-1:1)*(1/0);m=m+Math.pow(2,mLen),e=e-eBias}return(s?-1:
1)*m*Math.pow(2,e-mLen)};exports2.write=function(buffer,value,offset,isLE,mLen,nBytes){var e,m,c,eLen=nBytes*
8-mLen-1,eMax=(1<<eLen)-1,eBias=eMax>>1,rt=mLen===23?Math.pow(2,-24)-Math.pow(2,-77):0,i=isLE?0:nBytes-
1,d=isLE?1:-1,s=value<0||value===0&&1/value<0?1:0;for(value=Math.abs(value),isNaN(value)||value===1/0?
(m=isNaN(value)?1:0,e=eMax):(e=Math.floor(Math.log(value)/Math.LN2),value*(c=Math.pow(2,-e))<1&&(e--,
c*=2),e+eBias>=1?value+=rt/c:value+=rt*Math.pow(2,1-eBias),value*c>=2&&(e++,c/=2),e+eBias>=eMax?(m=0,
e=eMax):e+eBias>=1?(m=(value*c-1)*Math.pow(2,mLen),e=e+eBias):(m=value*Math.pow(2,eBias-1)*Math.pow(
2,mLen),e=0));mLen>=8;buffer[offset+i]=m&255,i+=d,m/=256,mLen-=8);for(e=e<<mLen|m,eLen+=mLen;eLen>0;buffer[offset+
i]=e&255,i+=d,e/=256,eLen-=8);buffer[offset+i-d]|=s*128}}});var require_buffer=__commonJS({"node_modules/buffer/index.js"(exports2){"use strict";var base64=require_base64_js(),
ieee754=require_ieee754(),customInspectSymbol=typeof Symbol=="function"&&typeof Symbol.for=="functio\
n"?Symbol.for("nodejs.util.inspect.custom"):null;exports2.Buffer=Buffer3;exports2.SlowBuffer=SlowBuffer;
exports2.INSPECT_MAX_BYTES=50;var K_MAX_LENGTH=2147483647;exports2.kMaxLength=K_MAX_LENGTH;Buffer3.TYPED_ARRAY_SUPPORT=
typedArraySupport();!Buffer3.TYPED_ARRAY_SUPPORT&&typeof console<"u"&&typeof console.error=="functio\
n"&&console.error("This browser lacks typed array (Uint8Array) support which is required by `buffer`\
 v5.x. Use `buffer` v4.x if you require old browser support.");function typedArraySupport(){try{let arr=new Uint8Array(
1),proto={foo:function(){return 42}};return Object.setPrototypeOf(proto,Uint8Array.prototype),Object.
setPrototypeOf(arr,proto),arr.foo()===42}catch{return!1}}Object.defineProperty(Buffer3.prototype,"pa\
rent",{enumerable:!0,get:function(){if(Buffer3.isBuffer(this))return this.buffer}});Object.defineProperty(
Buffer3.prototype,"offset",{enumerable:!0,get:function(){if(Buffer3.isBuffer(this))return this.byteOffset}});
function createBuffer(length){if(length>K_MAX_LENGTH)throw new RangeError('The value "'+length+'" is\
 invalid for option "size"');let buf=new Uint8Array(length);return Object.setPrototypeOf(buf,Buffer3.
prototype),buf}function Buffer3(arg,encodingOrOffset,length){if(typeof arg=="number"){if(typeof encodingOrOffset==
"string")throw new TypeError('The "string" argument must be of type string. Received type number');return allocUnsafe(
arg)}return from2(arg,encodingOrOffset,length)}Buffer3.poolSize=8192;function from2(value,encodingOrOffset,length){
if(typeof value=="string")return fromString(value,encodingOrOffset);if(ArrayBuffer.isView(value))return fromArrayView(
value);if(value==null)throw new TypeError("The first argument must be one of type string, Buffer, Ar\
rayBuffer, Array, or Array-like Object. Received type "+typeof value);if(isInstance(value,ArrayBuffer)||
value&&isInstance(value.buffer,ArrayBuffer)||typeof SharedArrayBuffer<"u"&&(isInstance(value,SharedArrayBuffer)||
value&&isInstance(value.buffer,SharedArrayBuffer)))return fromArrayBuffer(value,encodingOrOffset,length);
if(typeof value=="number")throw new TypeError('The "value" argument must not be of type number. Rece\
ived type number');let valueOf=value.valueOf&&value.valueOf();if(valueOf!=null&&valueOf!==value)return Buffer3.
from(valueOf,encodingOrOffset,length);let b=fromObject(value);if(b)return b;if(typeof Symbol<"u"&&Symbol.
toPrimitive!=null&&typeof value[Symbol.toPrimitive]=="function")return Buffer3.from(value[Symbol.toPrimitive](
"string"),encodingOrOffset,length);throw new TypeError("The first argument must be one of type strin\
g, Buffer, ArrayBuffer, Array, or Array-like Object. Received type "+typeof value)}Buffer3.from=function(value,encodingOrOffset,length){
return from2(value,encodingOrOffset,length)};Object.setPrototypeOf(Buffer3.prototype,Uint8Array.prototype);
Object.setPrototypeOf(Buffer3,Uint8Array);function assertSize(size){if(typeof size!="number")throw new TypeError(
'"size" argument must be of type number');if(size<0)throw new RangeError('The value "'+size+'" is in\
valid for option "size"')}function alloc(size,fill,encoding){return assertSize(size),size<=0?createBuffer(
size):fill!==void 0?typeof encoding=="string"?createBuffer(size).fill(fill,encoding):createBuffer(size).
fill(fill):createBuffer(size)}Buffer3.alloc=function(size,fill,encoding){return alloc(size,fill,encoding)};
function allocUnsafe(size){return assertSize(size),createBuffer(size<0?0:checked(size)|0)}Buffer3.allocUnsafe=
function(size){return allocUnsafe(size)};Buffer3.allocUnsafeSlow=function(size){return allocUnsafe(size)};
function fromString(text,encoding){return Buffer3.from(text,encoding)}function fromArrayLike(array){
let length=array.length<0?0:checked(array.length)|0,buf=createBuffer(length);return buf.set(array),buf}
function fromArrayView(arrayView){if(isInstance(arrayView,Uint8Array)){let copy2=new Uint8Array(arrayView);
return fromArrayBuffer(copy2.buffer,copy2.byteOffset,copy2.byteLength)}return fromArrayLike(arrayView)}
function fromArrayBuffer(array,byteOffset,length){if(byteOffset<0||array.byteLength<byteOffset)throw new RangeError(
'"offset" is outside of buffer bounds');if(array.byteLength<byteOffset+(length||0))throw new RangeError(
'"length" is outside of buffer bounds');let buf;return byteOffset===void 0&&length===void 0?buf=new Uint8Array(
array):length===void 0?buf=new Uint8Array(array,byteOffset):buf=new Uint8Array(array,byteOffset,length),
Object.setPrototypeOf(buf,Buffer3.prototype),buf}function fromObject(obj){if(Buffer3.isBuffer(obj)){
let len=checked(obj.length)|0,buf=createBuffer(len);return buf.length===0||obj.copy(buf,0,0,len),buf}
if(obj.length!==void 0)return typeof obj.length!="number"||numberIsNaN(obj.length)?createBuffer(0):fromArrayLike(
obj);if(obj.type==="Buffer"&&Array.isArray(obj.data))return fromArrayLike(obj.data)}function checked(length){
if(length>=K_MAX_LENGTH)throw new RangeError("Attempt to allocate Buffer larger than maximum size: 0\
x"+K_MAX_LENGTH.toString(16)+" bytes");return length|0}function SlowBuffer(length){return+length!=length&&
(length=0),Buffer3.alloc(+length)}Buffer3.isBuffer=function(b){return b!=null&&b._isBuffer===!0&&b!==
Buffer3.prototype};Buffer3.compare=function(a,b){if(isInstance(a,Uint8Array)&&(a=Buffer3.from(a,a.offset,
a.byteLength)),isInstance(b,Uint8Array)&&(b=Buffer3.from(b,b.offset,b.byteLength)),!Buffer3.isBuffer(
a)||!Buffer3.isBuffer(b))throw new TypeError('The "buf1", "buf2" arguments must be one of type Buffe\
r or Uint8Array');if(a===b)return 0;let x=a.length,y=b.length;for(let i=0,len=Math.min(x,y);i<len;++i)
if(a[i]!==b[i]){x=a[i],y=b[i];break}return x<y?-1:y<x?1:0};Buffer3.isEncoding=function(encoding){switch(String(
encoding).toLowerCase()){case"hex":case"utf8":case"utf-8":case"ascii":case"latin1":case"binary":case"\
base64":case"ucs2":case"ucs-2":case"utf16le":case"utf-16le":return!0;default:return!1}};Buffer3.concat=
function(list,length){if(!Array.isArray(list))throw new TypeError('"list" argument must be an Array \
of Buffers');if(list.length===0)return Buffer3.alloc(0);let i;if(length===void 0)for(length=0,i=0;i<
list.length;++i)length+=list[i].length;let buffer=Buffer3.allocUnsafe(length),pos=0;for(i=0;i<list.length;++i){
let buf=list[i];if(isInstance(buf,Uint8Array))pos+buf.length>buffer.length?(Buffer3.isBuffer(buf)||(buf=
Buffer3.from(buf)),buf.copy(buffer,pos)):Uint8Array.prototype.set.call(buffer,buf,pos);else if(Buffer3.
isBuffer(buf))buf.copy(buffer,pos);else throw new TypeError('"list" argument must be an Array of Buf\
fers');pos+=buf.length}return buffer};function byteLength2(string,encoding){if(Buffer3.isBuffer(string))
return string.length;if(ArrayBuffer.isView(string)||isInstance(string,ArrayBuffer))return string.byteLength;
if(typeof string!="string")throw new TypeError('The "string" argument must be one of type string, Bu\
ffer, or ArrayBuffer. Received type '+typeof string);let len=string.length,mustMatch=arguments.length>
2&&arguments[2]===!0;if(!mustMatch&&len===0)return 0;let loweredCase=!1;for(;;)switch(encoding){case"\
ascii":case"latin1":case"binary":return len;case"utf8":case"utf-8":return utf8ToBytes(string).length;case"\
ucs2":case"ucs-2":case"utf16le":case"utf-16le":return len*2;case"hex":return len>>>1;case"base64":return base64ToBytes(
string).length;default:if(loweredCase)return mustMatch?-1:utf8ToBytes(string).length;encoding=(""+encoding).
toLowerCase(),loweredCase=!0}}Buffer3.byteLength=byteLength2;function slowToString(encoding,start,end){
let loweredCase=!1;if((start===void 0||start<0)&&(start=0),start>this.length||((end===void 0||end>this.
length)&&(end=this.length),end<=0)||(end>>>=0,start>>>=0,end<=start))return"";for(encoding||(encoding=
"utf8");;)switch(encoding){case"hex":return hexSlice(this,start,end);case"utf8":case"utf-8":return utf8Slice(
this,start,end);case"ascii":return asciiSlice(this,start,end);case"latin1":case"binary":return latin1Slice(
this,start,end);case"base64":return base64Slice(this,start,end);case"ucs2":case"ucs-2":case"utf16le":case"\
utf-16le":return utf16leSlice(this,start,end);default:if(loweredCase)throw new TypeError("Unknown en\
coding: "+encoding);encoding=(encoding+"").toLowerCase(),loweredCase=!0}}Buffer3.prototype._isBuffer=
!0;function swap2(b,n,m){let i=b[n];b[n]=b[m],b[m]=i}Buffer3.prototype.swap16=function(){let len=this.
length;if(len%2!==0)throw new RangeError("Buffer size must be a multiple of 16-bits");for(let i=0;i<
len;i+=2)swap2(this,i,i+1);return this};Buffer3.prototype.swap32=function(){let len=this.length;if(len%
4!==0)throw new RangeError("Buffer size must be a multiple of 32-bits");for(let i=0;i<len;i+=4)swap2(
this,i,i+3),swap2(this,i+1,i+2);return this};Buffer3.prototype.swap64=function(){let len=this.length;
if(len%8!==0)throw new RangeError("Buffer size must be a multiple of 64-bits");for(let i=0;i<len;i+=
8)swap2(this,i,i+7),swap2(this,i+1,i+6),swap2(this,i+2,i+5),swap2(this,i+3,i+4);return this};Buffer3.
prototype.toString=function(){let length=this.length;return length===0?"":arguments.length===0?utf8Slice(
this,0,length):slowToString.apply(this,arguments)};Buffer3.prototype.toLocaleString=Buffer3.prototype.
toString;Buffer3.prototype.equals=function(b){if(!Buffer3.isBuffer(b))throw new TypeError("Argument \
must be a Buffer");return this===b?!0:Buffer3.compare(this,b)===0};Buffer3.prototype.inspect=function(){
let str="",max=exports2.INSPECT_MAX_BYTES;return str=this.toString("hex",0,max).replace(/(.{2})/g,"$\
1 ").trim(),this.length>max&&(str+=" ... "),"<Buffer "+str+">"};customInspectSymbol&&(Buffer3.prototype[customInspectSymbol]=
Buffer3.prototype.inspect);Buffer3.prototype.compare=function(target,start,end,thisStart,thisEnd){if(isInstance(
target,Uint8Array)&&(target=Buffer3.from(target,target.offset,target.byteLength)),!Buffer3.isBuffer(
target))throw new TypeError('The "target" argument must be one of type Buffer or Uint8Array. Receive\
d type '+typeof target);if(start===void 0&&(start=0),end===void 0&&(end=target?target.length:0),thisStart===
void 0&&(thisStart=0),thisEnd===void 0&&(thisEnd=this.length),start<0||end>target.length||thisStart<
0||thisEnd>this.length)throw new RangeError("out of range index");if(thisStart>=thisEnd&&start>=end)
return 0;if(thisStart>=thisEnd)return-1;if(start>=end)return 1;if(start>>>=0,end>>>=0,thisStart>>>=0,
thisEnd>>>=0,this===target)return 0;let x=thisEnd-thisStart,y=end-start,len=Math.min(x,y),thisCopy=this.
slice(thisStart,thisEnd),targetCopy=target.slice(start,end);for(let i=0;i<len;++i)if(thisCopy[i]!==targetCopy[i]){
x=thisCopy[i],y=targetCopy[i];break}return x<y?-1:y<x?1:0};function bidirectionalIndexOf(buffer,val,byteOffset,encoding,dir){
if(buffer.length===0)return-1;if(typeof byteOffset=="string"?(encoding=byteOffset,byteOffset=0):byteOffset>
2147483647?byteOffset=2147483647:byteOffset<-2147483648&&(byteOffset=-2147483648),byteOffset=+byteOffset,
numberIsNaN(byteOffset)&&(byteOffset=dir?0:buffer.length-1),byteOffset<0&&(byteOffset=buffer.length+
byteOffset),byteOffset>=buffer.length){if(dir)return-1;byteOffset=buffer.length-1}else if(byteOffset<
0)if(dir)byteOffset=0;else return-1;if(typeof val=="string"&&(val=Buffer3.from(val,encoding)),Buffer3.
isBuffer(val))return val.length===0?-1:arrayIndexOf(buffer,val,byteOffset,encoding,dir);if(typeof val==
"number")return val=val&255,typeof Uint8Array.prototype.indexOf=="function"?dir?Uint8Array.prototype.
indexOf.call(buffer,val,byteOffset):Uint8Array.prototype.lastIndexOf.call(buffer,val,byteOffset):arrayIndexOf(
buffer,[val],byteOffset,encoding,dir);throw new TypeError("val must be string, number or Buffer")}function arrayIndexOf(arr,val,byteOffset,encoding,dir){
let indexSize=1,arrLength=arr.length,valLength=val.length;if(encoding!==void 0&&(encoding=String(encoding).
toLowerCase(),encoding==="ucs2"||encoding==="ucs-2"||encoding==="utf16le"||encoding==="utf-16le")){if(arr.
length<2||val.length<2)return-1;indexSize=2,arrLength/=2,valLength/=2,byteOffset/=2}function read(buf,i2){
return indexSize===1?buf[i2]:buf.readUInt16BE(i2*indexSize)}let i;if(dir){let foundIndex=-1;for(i=byteOffset;i<
arrLength;i++)if(read(arr,i)===read(val,foundIndex===-1?0:i-foundIndex)){if(foundIndex===-1&&(foundIndex=
i),i-foundIndex+1===valLength)return foundIndex*indexSize}else foundIndex!==-1&&(i-=i-foundIndex),foundIndex=
-1}else for(byteOffset+valLength>arrLength&&(byteOffset=arrLength-valLength),i=byteOffset;i>=0;i--){
let found=!0;for(let j=0;j<valLength;j++)if(read(arr,i+j)!==read(val,j)){found=!1;break}if(found)return i}
return-1}Buffer3.prototype.includes=function(val,byteOffset,encoding){return this.indexOf(val,byteOffset,
encoding)!==-1};Buffer3.prototype.indexOf=function(val,byteOffset,encoding){return bidirectionalIndexOf(
this,val,byteOffset,encoding,!0)};Buffer3.prototype.lastIndexOf=function(val,byteOffset,encoding){return bidirectionalIndexOf(
this,val,byteOffset,encoding,!1)};function hexWrite(buf,string,offset,length){offset=Number(offset)||
0;let remaining=buf.length-offset;length?(length=Number(length),length>remaining&&(length=remaining)):
length=remaining;let strLen=string.length;length>strLen/2&&(length=strLen/2);let i;for(i=0;i<length;++i){
let parsed=parseInt(string.substr(i*2,2),16);if(numberIsNaN(parsed))return i;buf[offset+i]=parsed}return i}
function utf8Write(buf,string,offset,length){return blitBuffer(utf8ToBytes(string,buf.length-offset),
buf,offset,length)}function asciiWrite(buf,string,offset,length){return blitBuffer(asciiToBytes(string),
buf,offset,length)}function base64Write(buf,string,offset,length){return blitBuffer(base64ToBytes(string),
buf,offset,length)}function ucs2Write(buf,string,offset,length){return blitBuffer(utf16leToBytes(string,
buf.length-offset),buf,offset,length)}Buffer3.prototype.write=function(string,offset,length,encoding){
if(offset===void 0)encoding="utf8",length=this.length,offset=0;else if(length===void 0&&typeof offset==
"string")encoding=offset,length=this.length,offset=0;else if(isFinite(offset))offset=offset>>>0,isFinite(
length)?(length=length>>>0,encoding===void 0&&(encoding="utf8")):(encoding=length,length=void 0);else
throw new Error("Buffer.write(string, encoding, offset[, length]) is no longer supported");let remaining=this.
length-offset;if((length===void 0||length>remaining)&&(length=remaining),string.length>0&&(length<0||
offset<0)||offset>this.length)throw new RangeError("Attempt to write outside buffer bounds");encoding||
(encoding="utf8");let loweredCase=!1;for(;;)switch(encoding){case"hex":return hexWrite(this,string,offset,
length);case"utf8":case"utf-8":return utf8Write(this,string,offset,length);case"ascii":case"latin1":case"\
binary":return asciiWrite(this,string,offset,length);case"base64":return base64Write(this,string,offset,
length);case"ucs2":case"ucs-2":case"utf16le":case"utf-16le":return ucs2Write(this,string,offset,length);default:
if(loweredCase)throw new TypeError("Unknown encoding: "+encoding);encoding=(""+encoding).toLowerCase(),
loweredCase=!0}};Buffer3.prototype.toJSON=function(){return{type:"Buffer",data:Array.prototype.slice.
call(this._arr||this,0)}};function base64Slice(buf,start,end){return start===0&&end===buf.length?base64.
fromByteArray(buf):base64.fromByteArray(buf.slice(start,end))}function utf8Slice(buf,start,end){end=
Math.min(buf.length,end);let res=[],i=start;for(;i<end;){let firstByte=buf[i],codePoint=null,bytesPerSequence=firstByte>
239?4:firstByte>223?3:firstByte>191?2:1;if(i+bytesPerSequence<=end){let secondByte,thirdByte,fourthByte,
tempCodePoint;switch(bytesPerSequence){case 1:firstByte<128&&(codePoint=firstByte);break;case 2:secondByte=
buf[i+1],(secondByte&192)===128&&(tempCodePoint=(firstByte&31)<<6|secondByte&63,tempCodePoint>127&&(codePoint=
tempCodePoint));break;case 3:secondByte=buf[i+1],thirdByte=buf[i+2],(secondByte&192)===128&&(thirdByte&
192)===128&&(tempCodePoint=(firstByte&15)<<12|(secondByte&63)<<6|thirdByte&63,tempCodePoint>2047&&(tempCodePoint<
55296||tempCodePoint>57343)&&(codePoint=tempCodePoint));break;case 4:secondByte=buf[i+1],thirdByte=buf[i+
2],fourthByte=buf[i+3],(secondByte&192)===128&&(thirdByte&192)===128&&(fourthByte&192)===128&&(tempCodePoint=
(firstByte&15)<<18|(secondByte&63)<<12|(thirdByte&63)<<6|fourthByte&63,tempCodePoint>65535&&tempCodePoint<
1114112&&(codePoint=tempCodePoint))}}codePoint===null?(codePoint=65533,bytesPerSequence=1):codePoint>
65535&&(codePoint-=65536,res.push(codePoint>>>10&1023|55296),codePoint=56320|codePoint&1023),res.push(
codePoint),i+=bytesPerSequence}return decodeCodePointsArray(res)}var MAX_ARGUMENTS_LENGTH=4096;function decodeCodePointsArray(codePoints){
let len=codePoints.length;if(len<=MAX_ARGUMENTS_LENGTH)return String.fromCharCode.apply(String,codePoints);
let res="",i=0;for(;i<len;)res+=String.fromCharCode.apply(String,codePoints.slice(i,i+=MAX_ARGUMENTS_LENGTH));
return res}function asciiSlice(buf,start,end){let ret="";end=Math.min(buf.length,end);for(let i=start;i<
end;++i)ret+=String.fromCharCode(buf[i]&127);return ret}function latin1Slice(buf,start,end){let ret="";
end=Math.min(buf.length,end);for(let i=start;i<end;++i)ret+=String.fromCharCode(buf[i]);return ret}function hexSlice(buf,start,end){
let len=buf.length;(!start||start<0)&&(start=0),(!end||end<0||end>len)&&(end=len);let out="";for(let i=start;i<
end;++i)out+=hexSliceLookupTable[buf[i]];return out}function utf16leSlice(buf,start,end){let bytes=buf.
slice(start,end),res="";for(let i=0;i<bytes.length-1;i+=2)res+=String.fromCharCode(bytes[i]+bytes[i+
1]*256);return res}Buffer3.prototype.slice=function(start,end){let len=this.length;start=~~start,end=
end===void 0?len:~~end,start<0?(start+=len,start<0&&(start=0)):start>len&&(start=len),end<0?(end+=len,
end<0&&(end=0)):end>len&&(end=len),end<start&&(end=start);let newBuf=this.subarray(start,end);return Object.
setPrototypeOf(newBuf,Buffer3.prototype),newBuf};function checkOffset(offset,ext,length){if(offset%1!==
0||offset<0)throw new RangeError("offset is not uint");if(offset+ext>length)throw new RangeError("Tr\
ying to access beyond buffer length")}Buffer3.prototype.readUintLE=Buffer3.prototype.readUIntLE=function(offset,byteLength3,noAssert){
offset=offset>>>0,byteLength3=byteLength3>>>0,noAssert||checkOffset(offset,byteLength3,this.length);
let val=this[offset],mul=1,i=0;for(;++i<byteLength3&&(mul*=256);)val+=this[offset+i]*mul;return val};
Buffer3.prototype.readUintBE=Buffer3.prototype.readUIntBE=function(offset,byteLength3,noAssert){offset=
offset>>>0,byteLength3=byteLength3>>>0,noAssert||checkOffset(offset,byteLength3,this.length);let val=this[offset+
--byteLength3],mul=1;for(;byteLength3>0&&(mul*=256);)val+=this[offset+--byteLength3]*mul;return val};
Buffer3.prototype.readUint8=Buffer3.prototype.readUInt8=function(offset,noAssert){return offset=offset>>>
0,noAssert||checkOffset(offset,1,this.length),this[offset]};Buffer3.prototype.readUint16LE=Buffer3.prototype.
readUInt16LE=function(offset,noAssert){return offset=offset>>>0,noAssert||checkOffset(offset,2,this.
length),this[offset]|this[offset+1]<<8};Buffer3.prototype.readUint16BE=Buffer3.prototype.readUInt16BE=
function(offset,noAssert){return offset=offset>>>0,noAssert||checkOffset(offset,2,this.length),this[offset]<<
8|this[offset+1]};Buffer3.prototype.readUint32LE=Buffer3.prototype.readUInt32LE=function(offset,noAssert){
return offset=offset>>>0,noAssert||checkOffset(offset,4,this.length),(this[offset]|this[offset+1]<<8|
this[offset+2]<<16)+this[offset+3]*16777216};Buffer3.prototype.readUint32BE=Buffer3.prototype.readUInt32BE=
function(offset,noAssert){return offset=offset>>>0,noAssert||checkOffset(offset,4,this.length),this[offset]*
16777216+(this[offset+1]<<16|this[offset+2]<<8|this[offset+3])};Buffer3.prototype.readBigUInt64LE=defineBigIntMethod(
function(offset){offset=offset>>>0,validateNumber(offset,"offset");let first=this[offset],last=this[offset+
7];(first===void 0||last===void 0)&&boundsError(offset,this.length-8);let lo=first+this[++offset]*2**
8+this[++offset]*2**16+this[++offset]*2**24,hi=this[++offset]+this[++offset]*2**8+this[++offset]*2**
16+last*2**24;return BigInt(lo)+(BigInt(hi)<<BigInt(32))});Buffer3.prototype.readBigUInt64BE=defineBigIntMethod(
function(offset){offset=offset>>>0,validateNumber(offset,"offset");let first=this[offset],last=this[offset+
7];(first===void 0||last===void 0)&&boundsError(offset,this.length-8);let hi=first*2**24+this[++offset]*
2**16+this[++offset]*2**8+this[++offset],lo=this[++offset]*2**24+this[++offset]*2**16+this[++offset]*
2**8+last;return(BigInt(hi)<<BigInt(32))+BigInt(lo)});Buffer3.prototype.readIntLE=function(offset,byteLength3,noAssert){
offset=offset>>>0,byteLength3=byteLength3>>>0,noAssert||checkOffset(offset,byteLength3,this.length);
let val=this[offset],mul=1,i=0;for(;++i<byteLength3&&(mul*=256);)val+=this[offset+i]*mul;return mul*=
128,val>=mul&&(val-=Math.pow(2,8*byteLength3)),val};Buffer3.prototype.readIntBE=function(offset,byteLength3,noAssert){
offset=offset>>>0,byteLength3=byteLength3>>>0,noAssert||checkOffset(offset,byteLength3,this.length);
let i=byteLength3,mul=1,val=this[offset+--i];for(;i>0&&(mul*=256);)val+=this[offset+--i]*mul;return mul*=
128,val>=mul&&(val-=Math.pow(2,8*byteLength3)),val};Buffer3.prototype.readInt8=function(offset,noAssert){
return offset=offset>>>0,noAssert||checkOffset(offset,1,this.length),this[offset]&128?(255-this[offset]+
1)*-1:this[offset]};Buffer3.prototype.readInt16LE=function(offset,noAssert){offset=offset>>>0,noAssert||
checkOffset(offset,2,this.length);let val=this[offset]|this[offset+1]<<8;return val&32768?val|4294901760:
val};Buffer3.prototype.readInt16BE=function(offset,noAssert){offset=offset>>>0,noAssert||checkOffset(
offset,2,this.length);let val=this[offset+1]|this[offset]<<8;return val&32768?val|4294901760:val};Buffer3.
prototype.readInt32LE=function(offset,noAssert){return offset=offset>>>0,noAssert||checkOffset(offset,
4,this.length),this[offset]|this[offset+1]<<8|this[offset+2]<<16|this[offset+3]<<24};Buffer3.prototype.
readInt32BE=function(offset,noAssert){return offset=offset>>>0,noAssert||checkOffset(offset,4,this.length),
this[offset]<<24|this[offset+1]<<16|this[offset+2]<<8|this[offset+3]};Buffer3.prototype.readBigInt64LE=
defineBigIntMethod(function(offset){offset=offset>>>0,validateNumber(offset,"offset");let first=this[offset],
last=this[offset+7];(first===void 0||last===void 0)&&boundsError(offset,this.length-8);let val=this[offset+
4]+this[offset+5]*2**8+this[offset+6]*2**16+(last<<24);return(BigInt(val)<<BigInt(32))+BigInt(first+
this[++offset]*2**8+this[++offset]*2**16+this[++offset]*2**24)});Buffer3.prototype.readBigInt64BE=defineBigIntMethod(
function(offset){offset=offset>>>0,validateNumber(offset,"offset");let first=this[offset],last=this[offset+
7];(first===void 0||last===void 0)&&boundsError(offset,this.length-8);let val=(first<<24)+this[++offset]*
2**16+this[++offset]*2**8+this[++offset];return(BigInt(val)<<BigInt(32))+BigInt(this[++offset]*2**24+
this[++offset]*2**16+this[++offset]*2**8+last)});Buffer3.prototype.readFloatLE=function(offset,noAssert){
return offset=offset>>>0,noAssert||checkOffset(offset,4,this.length),ieee754.read(this,offset,!0,23,
4)};Buffer3.prototype.readFloatBE=function(offset,noAssert){return offset=offset>>>0,noAssert||checkOffset(
offset,4,this.length),ieee754.read(this,offset,!1,23,4)};Buffer3.prototype.readDoubleLE=function(offset,noAssert){
return offset=offset>>>0,noAssert||checkOffset(offset,8,this.length),ieee754.read(this,offset,!0,52,
8)};Buffer3.prototype.readDoubleBE=function(offset,noAssert){return offset=offset>>>0,noAssert||checkOffset(
offset,8,this.length),ieee754.read(this,offset,!1,52,8)};function checkInt(buf,value,offset,ext,max,min){
if(!Buffer3.isBuffer(buf))throw new TypeError('"buffer" argument must be a Buffer instance');if(value>
max||value<min)throw new RangeError('"value" argument is out of bounds');if(offset+ext>buf.length)throw new RangeError(
"Index out of range")}Buffer3.prototype.writeUintLE=Buffer3.prototype.writeUIntLE=function(value,offset,byteLength3,noAssert){
if(value=+value,offset=offset>>>0,byteLength3=byteLength3>>>0,!noAssert){let maxBytes=Math.pow(2,8*byteLength3)-
1;checkInt(this,value,offset,byteLength3,maxBytes,0)}let mul=1,i=0;for(this[offset]=value&255;++i<byteLength3&&
(mul*=256);)this[offset+i]=value/mul&255;return offset+byteLength3};Buffer3.prototype.writeUintBE=Buffer3.
prototype.writeUIntBE=function(value,offset,byteLength3,noAssert){if(value=+value,offset=offset>>>0,
byteLength3=byteLength3>>>0,!noAssert){let maxBytes=Math.pow(2,8*byteLength3)-1;checkInt(this,value,
offset,byteLength3,maxBytes,0)}let i=byteLength3-1,mul=1;for(this[offset+i]=value&255;--i>=0&&(mul*=
256);)this[offset+i]=value/mul&255;return offset+byteLength3};Buffer3.prototype.writeUint8=Buffer3.prototype.
writeUInt8=function(value,offset,noAssert){return value=+value,offset=offset>>>0,noAssert||checkInt(
this,value,offset,1,255,0),this[offset]=value&255,offset+1};Buffer3.prototype.writeUint16LE=Buffer3.
prototype.writeUInt16LE=function(value,offset,noAssert){return value=+value,offset=offset>>>0,noAssert||
checkInt(this,value,offset,2,65535,0),this[offset]=value&255,this[offset+1]=value>>>8,offset+2};Buffer3.
prototype.writeUint16BE=Buffer3.prototype.writeUInt16BE=function(value,offset,noAssert){return value=
+value,offset=offset>>>0,noAssert||checkInt(this,value,offset,2,65535,0),this[offset]=value>>>8,this[offset+
1]=value&255,offset+2};Buffer3.prototype.writeUint32LE=Buffer3.prototype.writeUInt32LE=function(value,offset,noAssert){
return value=+value,offset=offset>>>0,noAssert||checkInt(this,value,offset,4,4294967295,0),this[offset+
3]=value>>>24,this[offset+2]=value>>>16,this[offset+1]=value>>>8,this[offset]=value&255,offset+4};Buffer3.
prototype.writeUint32BE=Buffer3.prototype.writeUInt32BE=function(value,offset,noAssert){return value=
+value,offset=offset>>>0,noAssert||checkInt(this,value,offset,4,4294967295,0),this[offset]=value>>>24,
this[offset+1]=value>>>16,this[offset+2]=value>>>8,this[offset+3]=value&255,offset+4};function wrtBigUInt64LE(buf,value,offset,min,max){
checkIntBI(value,min,max,buf,offset,7);let lo=Number(value&BigInt(4294967295));buf[offset++]=lo,lo=lo>>
8,buf[offset++]=lo,lo=lo>>8,buf[offset++]=lo,lo=lo>>8,buf[offset++]=lo;let hi=Number(value>>BigInt(32)&
BigInt(4294967295));return buf[offset++]=hi,hi=hi>>8,buf[offset++]=hi,hi=hi>>8,buf[offset++]=hi,hi=hi>>
8,buf[offset++]=hi,offset}function wrtBigUInt64BE(buf,value,offset,min,max){checkIntBI(value,min,max,
buf,offset,7);let lo=Number(value&BigInt(4294967295));buf[offset+7]=lo,lo=lo>>8,buf[offset+6]=lo,lo=
lo>>8,buf[offset+5]=lo,lo=lo>>8,buf[offset+4]=lo;let hi=Number(value>>BigInt(32)&BigInt(4294967295));
return buf[offset+3]=hi,hi=hi>>8,buf[offset+2]=hi,hi=hi>>8,buf[offset+1]=hi,hi=hi>>8,buf[offset]=hi,
offset+8}Buffer3.prototype.writeBigUInt64LE=defineBigIntMethod(function(value,offset=0){return wrtBigUInt64LE(
this,value,offset,BigInt(0),BigInt("0xffffffffffffffff"))});Buffer3.prototype.writeBigUInt64BE=defineBigIntMethod(
function(value,offset=0){return wrtBigUInt64BE(this,value,offset,BigInt(0),BigInt("0xfffffffffffffff\
f"))});Buffer3.prototype.writeIntLE=function(value,offset,byteLength3,noAssert){if(value=+value,offset=
offset>>>0,!noAssert){let limit=Math.pow(2,8*byteLength3-1);checkInt(this,value,offset,byteLength3,limit-
1,-limit)}let i=0,mul=1,sub=0;for(this[offset]=value&255;++i<byteLength3&&(mul*=256);)value<0&&sub===
0&&this[offset+i-1]!==0&&(sub=1),this[offset+i]=(value/mul>>0)-sub&255;return offset+byteLength3};Buffer3.
prototype.writeIntBE=function(value,offset,byteLength3,noAssert){if(value=+value,offset=offset>>>0,!noAssert){
let limit=Math.pow(2,8*byteLength3-1);checkInt(this,value,offset,byteLength3,limit-1,-limit)}let i=byteLength3-
1,mul=1,sub=0;for(this[offset+i]=value&255;--i>=0&&(mul*=256);)value<0&&sub===0&&this[offset+i+1]!==
0&&(sub=1),this[offset+i]=(value/mul>>0)-sub&255;return offset+byteLength3};Buffer3.prototype.writeInt8=
function(value,offset,noAssert){return value=+value,offset=offset>>>0,noAssert||checkInt(this,value,
offset,1,127,-128),value<0&&(value=255+value+1),this[offset]=value&255,offset+1};Buffer3.prototype.writeInt16LE=
function(value,offset,noAssert){return value=+value,offset=offset>>>0,noAssert||checkInt(this,value,
offset,2,32767,-32768),this[offset]=value&255,this[offset+1]=value>>>8,offset+2};Buffer3.prototype.writeInt16BE=
function(value,offset,noAssert){return value=+value,offset=offset>>>0,noAssert||checkInt(this,value,
offset,2,32767,-32768),this[offset]=value>>>8,this[offset+1]=value&255,offset+2};Buffer3.prototype.writeInt32LE=
function(value,offset,noAssert){return value=+value,offset=offset>>>0,noAssert||checkInt(this,value,
offset,4,2147483647,-2147483648),this[offset]=value&255,this[offset+1]=value>>>8,this[offset+2]=value>>>
16,this[offset+3]=value>>>24,offset+4};Buffer3.prototype.writeInt32BE=function(value,offset,noAssert){
return value=+value,offset=offset>>>0,noAssert||checkInt(this,value,offset,4,2147483647,-2147483648),
value<0&&(value=4294967295+value+1),this[offset]=value>>>24,this[offset+1]=value>>>16,this[offset+2]=
value>>>8,this[offset+3]=value&255,offset+4};Buffer3.prototype.writeBigInt64LE=defineBigIntMethod(function(value,offset=0){
return wrtBigUInt64LE(this,value,offset,-BigInt("0x8000000000000000"),BigInt("0x7fffffffffffffff"))});
Buffer3.prototype.writeBigInt64BE=defineBigIntMethod(function(value,offset=0){return wrtBigUInt64BE(
this,value,offset,-BigInt("0x8000000000000000"),BigInt("0x7fffffffffffffff"))});function checkIEEE754(buf,value,offset,ext,max,min){
if(offset+ext>buf.length)throw new RangeError("Index out of range");if(offset<0)throw new RangeError(
"Index out of range")}function writeFloat(buf,value,offset,littleEndian,noAssert){return value=+value,
offset=offset>>>0,noAssert||checkIEEE754(buf,value,offset,4,34028234663852886e22,-34028234663852886e22),
ieee754.write(buf,value,offset,littleEndian,23,4),offset+4}Buffer3.prototype.writeFloatLE=function(value,offset,noAssert){
return writeFloat(this,value,offset,!0,noAssert)};Buffer3.prototype.writeFloatBE=function(value,offset,noAssert){
return writeFloat(this,value,offset,!1,noAssert)};function writeDouble(buf,value,offset,littleEndian,noAssert){
return value=+value,offset=offset>>>0,noAssert||checkIEEE754(buf,value,offset,8,17976931348623157e292,
-17976931348623157e292),ieee754.write(buf,value,offset,littleEndian,52,8),offset+8}Buffer3.prototype.
writeDoubleLE=function(value,offset,noAssert){return writeDouble(this,value,offset,!0,noAssert)};Buffer3.
prototype.writeDoubleBE=function(value,offset,noAssert){return writeDouble(this,value,offset,!1,noAssert)};
Buffer3.prototype.copy=function(target,targetStart,start,end){if(!Buffer3.isBuffer(target))throw new TypeError(
"argument should be a Buffer");if(start||(start=0),!end&&end!==0&&(end=this.length),targetStart>=target.
length&&(targetStart=target.length),targetStart||(targetStart=0),end>0&&end<start&&(end=start),end===
start||target.length===0||this.length===0)return 0;if(targetStart<0)throw new RangeError("targetStar\
t out of bounds");if(start<0||start>=this.length)throw new RangeError("Index out of range");if(end<0)
throw new RangeError("sourceEnd out of bounds");end>this.length&&(end=this.length),target.length-targetStart<
end-start&&(end=target.length-targetStart+start);let len=end-start;return this===target&&typeof Uint8Array.
prototype.copyWithin=="function"?this.copyWithin(targetStart,start,end):Uint8Array.prototype.set.call(
target,this.subarray(start,end),targetStart),len};Buffer3.prototype.fill=function(val,start,end,encoding){
if(typeof val=="string"){if(typeof start=="string"?(encoding=start,start=0,end=this.length):typeof end==
"string"&&(encoding=end,end=this.length),encoding!==void 0&&typeof encoding!="string")throw new TypeError(
"encoding must be a string");if(typeof encoding=="string"&&!Buffer3.isEncoding(encoding))throw new TypeError(
"Unknown encoding: "+encoding);if(val.length===1){let code=val.charCodeAt(0);(encoding==="utf8"&&code<
128||encoding==="latin1")&&(val=code)}}else typeof val=="number"?val=val&255:typeof val=="boolean"&&
(val=Number(val));if(start<0||this.length<start||this.length<end)throw new RangeError("Out of range \
index");if(end<=start)return this;start=start>>>0,end=end===void 0?this.length:end>>>0,val||(val=0);
let i;if(typeof val=="number")for(i=start;i<end;++i)this[i]=val;else{let bytes=Buffer3.isBuffer(val)?
val:Buffer3.from(val,encoding),len=bytes.length;if(len===0)throw new TypeError('The value "'+val+'" \
is invalid for argument "value"');for(i=0;i<end-start;++i)this[i+start]=bytes[i%len]}return this};var errors={};
function E(sym,getMessage,Base){errors[sym]=class extends Base{constructor(){super(),Object.defineProperty(
this,"message",{value:getMessage.apply(this,arguments),writable:!0,configurable:!0}),this.name=`${this.
name} [${sym}]`,this.stack,delete this.name}get code(){return sym}set code(value){Object.defineProperty(
this,"code",{configurable:!0,enumerable:!0,value,writable:!0})}toString(){return`${this.name} [${sym}\
]: ${this.message}`}}}E("ERR_BUFFER_OUT_OF_BOUNDS",function(name){return name?`${name} is outside of\
 buffer bounds`:"Attempt to access memory outside buffer bounds"},RangeError);E("ERR_INVALID_ARG_TYP\
E",function(name,actual){return`The "${name}" argument must be of type number. Received type ${typeof actual}`},
TypeError);E("ERR_OUT_OF_RANGE",function(str,range2,input){let msg=`The value of "${str}" is out of \
range.`,received=input;return Number.isInteger(input)&&Math.abs(input)>2**32?received=addNumericalSeparator(
String(input)):typeof input=="bigint"&&(received=String(input),(input>BigInt(2)**BigInt(32)||input<-(BigInt(
2)**BigInt(32)))&&(received=addNumericalSeparator(received)),received+="n"),msg+=` It must be ${range2}\
. Received ${received}`,msg},RangeError);function addNumericalSeparator(val){let res="",i=val.length,
start=val[0]==="-"?1:0;for(;i>=start+4;i-=3)res=`_${val.slice(i-3,i)}${res}`;return`${val.slice(0,i)}${res}`}
function checkBounds(buf,offset,byteLength3){validateNumber(offset,"offset"),(buf[offset]===void 0||
buf[offset+byteLength3]===void 0)&&boundsError(offset,buf.length-(byteLength3+1))}function checkIntBI(value,min,max,buf,offset,byteLength3){
if(value>max||value<min){let n=typeof min=="bigint"?"n":"",range2;throw byteLength3>3?min===0||min===
BigInt(0)?range2=`>= 0${n} and < 2${n} ** ${(byteLength3+1)*8}${n}`:range2=`>= -(2${n} ** ${(byteLength3+
1)*8-1}${n}) and < 2 ** ${(byteLength3+1)*8-1}${n}`:range2=`>= ${min}${n} and <= ${max}${n}`,new errors.
ERR_OUT_OF_RANGE("value",range2,value)}checkBounds(buf,offset,byteLength3)}function validateNumber(value,name){
if(typeof value!="number")throw new errors.ERR_INVALID_ARG_TYPE(name,"number",value)}function boundsError(value,length,type){
throw Math.floor(value)!==value?(validateNumber(value,type),new errors.ERR_OUT_OF_RANGE(type||"offse\
t","an integer",value)):length<0?new errors.ERR_BUFFER_OUT_OF_BOUNDS:new errors.ERR_OUT_OF_RANGE(type||
"offset",`>= ${type?1:0} and <= ${length}`,value)}var INVALID_BASE64_RE=/[^+/0-9A-Za-z-_]/g;function base64clean(str){
if(str=str.split("=")[0],str=str.trim().replace(INVALID_BASE64_RE,""),str.length<2)return"";for(;str.
length%4!==0;)str=str+"=";return str}function utf8ToBytes(string,units){units=units||1/0;let codePoint,
length=string.length,leadSurrogate=null,bytes=[];for(let i=0;i<length;++i){if(codePoint=string.charCodeAt(
i),codePoint>55295&&codePoint<57344){if(!leadSurrogate){if(codePoint>56319){(units-=3)>-1&&bytes.push(
239,191,189);continue}else if(i+1===length){(units-=3)>-1&&bytes.push(239,191,189);continue}leadSurrogate=
codePoint;continue}if(codePoint<56320){(units-=3)>-1&&bytes.push(239,191,189),leadSurrogate=codePoint;
continue}codePoint=(leadSurrogate-55296<<10|codePoint-56320)+65536}else leadSurrogate&&(units-=3)>-1&&
bytes.push(239,191,189);if(leadSurrogate=null,codePoint<128){if((units-=1)<0)break;bytes.push(codePoint)}else if(codePoint<
2048){if((units-=2)<0)break;bytes.push(codePoint>>6|192,codePoint&63|128)}else if(codePoint<65536){if((units-=
3)<0)break;bytes.push(codePoint>>12|224,codePoint>>6&63|128,codePoint&63|128)}else if(codePoint<1114112){
if((units-=4)<0)break;bytes.push(codePoint>>18|240,codePoint>>12&63|128,codePoint>>6&63|128,codePoint&
63|128)}else throw new Error("Invalid code point")}return bytes}function asciiToBytes(str){let byteArray=[];
for(let i=0;i<str.length;++i)byteArray.push(str.charCodeAt(i)&255);return byteArray}function utf16leToBytes(str,units){
let c,hi,lo,byteArray=[];for(let i=0;i<str.length&&!((units-=2)<0);++i)c=str.charCodeAt(i),hi=c>>8,lo=
c%256,byteArray.push(lo),byteArray.push(hi);return byteArray}function base64ToBytes(str){return base64.
toByteArray(base64clean(str))}function blitBuffer(src,dst,offset,length){let i;for(i=0;i<length&&!(i+
offset>=dst.length||i>=src.length);++i)dst[i+offset]=src[i];return i}function isInstance(obj,type){return obj instanceof
type||obj!=null&&obj.constructor!=null&&obj.constructor.name!=null&&obj.constructor.name===type.name}
function numberIsNaN(obj){return obj!==obj}var hexSliceLookupTable=(function(){let alphabet="0123456\
789abcdef",table=new Array(256);for(let i=0;i<16;++i){let i16=i*16;for(let j=0;j<16;++j)table[i16+j]=
alphabet[i]+alphabet[j]}return table})();function defineBigIntMethod(fn){return typeof BigInt>"u"?BufferBigIntNotDefined:
fn}function BufferBigIntNotDefined(){throw new Error("BigInt not supported")}}});var base=require_buffer(),{Buffer:Buffer2}=base,{byteLength,from}=core.named({Buffer:Buffer2}).Buffer,
{copy}=Buffer2.prototype,put=(target,methods)=>{for(let name of Reflect.ownKeys(methods))Object.defineProperty(
target,name,{value:methods[name],writable:!0,configurable:!0})},own=bytes=>Object.setPrototypeOf(bytes,
Buffer2.prototype),asBuffer=v=>v instanceof Uint8Array&&!Buffer2.isBuffer(v)?Buffer2.from(v.buffer,v.
byteOffset,v.byteLength):v,encodings=new Map([...["utf8","utf16le","latin1","ascii","hex","base64","\
base64url"].map(name=>[name,name]),["utf-8","utf8"],["utf-16le","utf16le"],["ucs2","utf16le"],["ucs-\
2","utf16le"],["binary","latin1"]]),nameOf=encoding=>encoding?encodings.get(encoding)??encodings.get(
String(encoding).toLowerCase()):"utf8";function known(encoding){let name=nameOf(encoding);if(name===
void 0)throw core.fail(TypeError,"ERR_UNKNOWN_ENCODING",`Unknown encoding: ${encoding}`);return name}
var wrongType=(name,want)=>core.fail(TypeError,"ERR_INVALID_ARG_TYPE",`The "${name}" argument must b\
e ${want}`);function checkBytes(value,name){if(value instanceof Uint8Array)return value;throw wrongType(
name,"a Buffer or a Uint8Array")}function checkBinary(value){if(ArrayBuffer.isView(value)||value instanceof
ArrayBuffer||value instanceof SharedArrayBuffer)return value;throw wrongType("input","an ArrayBuffer\
 or a view of one")}var clamp=(bytes,at)=>at>bytes.length?bytes.length:at>0?at|0:0;function range(bytes,start=0,end=bytes.
length){return start===0&&end===bytes.length?bytes:(start=clamp(bytes,start),new Uint8Array(bytes.buffer,
bytes.byteOffset+start,Math.max(clamp(bytes,end)-start,0)))}var outside=bytes=>core.fail(RangeError,
"ERR_OUT_OF_RANGE",`The position is outside of the ${bytes.length} bytes of the buffer`);function checkedRange(bytes,start,end){
if(start<0||end>bytes.length)throw outside(bytes);return range(bytes,start,end)}function textLength(text,encoding){
switch(nameOf(encoding)){case"latin1":case"ascii":return text.length;case"utf16le":return 2*text.length;case"\
hex":return text.length>>>1;case"base64":case"base64url":return Math.floor((text.length-text.endsWith(
"=")-text.endsWith("=="))*.75)}return host.encode(text,"utf8").length}function search(bytes,value,start,encoding,forward){
if(typeof start=="string")return search(bytes,value,void 0,start,forward);if(start=Math.trunc(start),
Number.isNaN(start)&&(start=forward?0:bytes.length),start<0&&(start+=bytes.length),typeof value=="nu\
mber")return find(bytes,value&255,start,forward);if(typeof value=="string"&&(value=host.encode(value,
known(encoding))),!(value instanceof Uint8Array))throw wrongType("value","a number, a string, a Buff\
er or a Uint8Array");return value.length===0?clamp(bytes,start):(nameOf(encoding)==="utf16le"?findUnits:
find)(bytes,value,start,forward)}function find(bytes,part,start,forward){return forward?host.indexOf(
bytes,part,clamp(bytes,start)):host.lastIndexOf(bytes,part,clamp(bytes,start+(part.length??1)))}function findUnits(bytes,part,start,forward){
if(part.length<2||forward&&start+part.length>bytes.length)return-1;part=range(part,0,part.length&-2);
let at=find(bytes,part,start,forward);for(;at%2===1;)at=find(bytes,part,forward?at+1:at-1,forward);return at}
function repeat(target,pattern){if(target.length!==0){if(pattern.length===0)throw core.fail(TypeError,
"ERR_INVALID_ARG_VALUE",'The "value" argument has no bytes');target.set(range(pattern,0,target.length));
for(let filled=pattern.length;filled<target.length;filled*=2)target.copyWithin(filled,0,filled)}}function swap(bytes,size){
if(bytes.length%size!==0)throw core.fail(RangeError,"ERR_INVALID_BUFFER_SIZE",`Buffer size must be a\
 multiple of ${8*size}-bits`);return host.swap(bytes,size),bytes}put(Buffer2,{poolSize:0,from:host.bufferFrom(
Buffer2.prototype,(value,encodingOrOffset,length)=>typeof value=="string"?own(host.encode(value,typeof encodingOrOffset==
"string"?known(encodingOrOffset):"utf8")):ArrayBuffer.isView(value)?own(new Uint8Array(value)):from(
value,encodingOrOffset,length)),isEncoding:encoding=>typeof encoding=="string"&&encodings.has(encoding.
toLowerCase()),byteLength:(value,encoding)=>typeof value=="string"?textLength(value,encoding):byteLength(
value),compare:(a,b)=>host.compare(checkBytes(a,"buf1"),checkBytes(b,"buf2")),copyBytesFrom(view,offset=0,length=view.
length-offset){let part=view.slice(offset,offset+length);return Buffer2.from(part.buffer,part.byteOffset,
part.byteLength)}});put(Buffer2.prototype,{copy(target,...rest){return copy.call(this,asBuffer(target),
...rest)},equals(other){return host.compare(this,checkBytes(other,"otherBuffer"))===0},compare(target,targetStart,targetEnd,start,end){
let other=checkedRange(checkBytes(target,"target"),targetStart,targetEnd);return host.compare(checkedRange(
this,start,end),other)},includes(value,start,encoding){return search(this,value,start,encoding,!0)>=
0},indexOf(value,start,encoding){return search(this,value,start,encoding,!0)},lastIndexOf(value,start,encoding){
return search(this,value,start,encoding,!1)},swap16(){return swap(this,2)},swap32(){return swap(this,
4)},swap64(){return swap(this,8)},fill(value,start,end,encoding){typeof value=="string"&&(typeof start==
"string"&&([start,end,encoding]=[0,void 0,start]),typeof end=="string"&&([end,encoding]=[void 0,end]));
let isPattern=value&&(typeof value=="string"||typeof value=="object"),target=checkedRange(this,start,
end);return isPattern?repeat(target,Buffer2.from(value,encoding)):Uint8Array.prototype.fill.call(target,
value),this},toString(encoding,start,end){let part=range(this,start,end);if(part.length===0)return"";
let name=known(encoding);switch(name){case"hex":return part.toHex();case"base64":return part.toBase64();case"\
base64url":return part.toBase64({alphabet:"base64url",omitPadding:!0})}return host.decode(part,name)},
write(text,offset,length,encoding){if(typeof text!="string")throw wrongType("string","a string");if(offset===
void 0||typeof offset=="string"&&length===void 0)return host.write(this,text,known(offset));if(typeof length==
"string"&&!isFinite(length)&&([length,encoding]=[void 0,length]),!isFinite(offset))throw wrongType("\
offset","a finite number");if(offset=Math.trunc(offset),offset<0||offset>this.length)throw outside(this);
return host.write(range(this,offset,isFinite(length)?offset+(length>>>0):this.length),text,known(encoding))}});
put(Buffer2.prototype,{toLocaleString:Buffer2.prototype.toString,inspect:show,[Symbol.for("nodejs.ut\
il.inspect.custom")]:show});function show(){let most=module.exports.INSPECT_MAX_BYTES,more=this.length-
most,hex=this.subarray(0,most).toHex().replace(/(..)(?!$)/g,"$1 ");return`<${this.constructor.name} ${hex}${more>
0?` ... ${more} more byte${more>1?"s":""}`:""}>`}module.exports={...base,constants:{MAX_LENGTH:base.
kMaxLength,MAX_STRING_LENGTH:2**30-1},isAscii:bytes=>host.isAscii(checkBinary(bytes)),isUtf8:bytes=>host.
isUtf8(checkBinary(bytes))};for(let name of["atob","btoa"])core.lazy(module.exports,name,()=>core.part(
"encoding")[name]);
return module.exports})
