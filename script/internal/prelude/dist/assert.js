(function(host,core){"use strict";var module={exports:{}},exports=module.exports,require=core.module;var __getOwnPropNames=Object.getOwnPropertyNames;var __commonJS=(cb,mod)=>function(){try{return mod||(0,cb[__getOwnPropNames(cb)[0]])((mod={exports:{}}).
exports,mod),mod.exports}catch(e){throw mod=0,e}};var require_deepequal=__commonJS({"parts/lib/deepequal.js"(exports2){var types=require("types"),isObject=value=>typeof value==
"object"&&value!==null,tagOf=value=>Object.prototype.toString.call(value),isEnumerable=(object,key)=>Object.
prototype.propertyIsEnumerable.call(object,key),bytesOf=data=>ArrayBuffer.isView(data)?new Uint8Array(
data.buffer,data.byteOffset,data.byteLength):new Uint8Array(data),isError=value=>Error.isError(value)||
value instanceof Error,Comparison=class{#strict;#prototypes;#open=[];constructor(strict,prototypes){
this.#strict=strict,this.#prototypes=prototypes}equal(a,b){if(Object.is(a,b))return!0;if(!isObject(a)||
!isObject(b))return!this.#strict&&!isObject(a)&&!isObject(b)&&a==b;if(tagOf(a)!==tagOf(b)||this.#prototypes&&
Object.getPrototypeOf(a)!==Object.getPrototypeOf(b))return!1;if(this.#open.some(([x,y])=>x===a&&y===
b))return!0;this.#open.push([a,b]);let result=this.#sameContent(a,b)&&this.#sameProperties(a,b);return this.#open.
pop(),result}#sameContent(a,b){let both=is=>is(a)&&is(b);if(Array.isArray(a)||Array.isArray(b))return both(
Array.isArray)&&a.length===b.length;if(isError(a)||isError(b))return both(isError)&&this.#sameErrors(
a,b);if(both(ArrayBuffer.isView)||both(types.isAnyArrayBuffer))return this.#sameBytes(a,b);if(both(types.
isDate))return Object.is(a.getTime(),b.getTime());if(both(types.isRegExp))return a.source===b.source&&
a.flags===b.flags&&a.lastIndex===b.lastIndex;if(both(types.isSet)||both(types.isMap))return this.#sameEntries(
a,b);if(both(types.isBoxedPrimitive))return Object.is(a.valueOf(),b.valueOf());switch(tagOf(a).slice(
8,-1)){case"URL":return a.href===b.href;case"KeyObject":return a.equals(b);case"CryptoKey":return this.#sameKeys(
a,b);case"Promise":case"WeakMap":case"WeakSet":return!1}return!0}#sameErrors(a,b){return Object.hasOwn(
a,"cause")!==Object.hasOwn(b,"cause")?!1:["name","message","cause","errors"].every(key=>this.equal(a[key],
b[key]))}#sameBytes(a,b){return a.byteLength!==b.byteLength?!1:!this.#strict&&tagOf(a).includes("Flo\
at")?a.every((number,i)=>number===b[i]):host.compare(bytesOf(a),bytesOf(b))===0}#sameKeys(a,b){let{KeyObject}=require("crypto");
return["extractable","algorithm","usages"].every(key=>this.equal(a[key],b[key]))&&KeyObject.from(a).
equals(KeyObject.from(b))}#sameEntries(a,b){if(a.size!==b.size)return!1;let isShared=key=>a.has(key)&&
b.has(key)&&(types.isSet(a)||this.equal(a.get(key),b.get(key))),unmatched=new Map(b.entries());return[
...a.entries()].filter(([key])=>!(isShared(key)&&unmatched.delete(key))).every(([key,value])=>{for(let[
otherKey,otherValue]of unmatched)if(this.equal(key,otherKey)&&(types.isSet(a)||this.equal(value,otherValue)))
return unmatched.delete(otherKey);return!1})}#sameProperties(a,b){let keys=this.#keysOf(a);return keys.
length===this.#keysOf(b).length&&keys.every(key=>isEnumerable(b,key)&&this.equal(a[key],b[key]))}#keysOf(object){
let names=Object.keys(object).slice(types.isTypedArray(object)?object.length:0);return this.#strict?
names.concat(Object.getOwnPropertySymbols(object).filter(key=>isEnumerable(object,key))):names}};exports2.
isDeepEqual=(a,b)=>new Comparison(!1,!1).equal(a,b);exports2.isDeepStrictEqual=(a,b,skipPrototype)=>new Comparison(
!0,!skipPrototype).equal(a,b)}});var require_util=__commonJS({"instead:util/"(exports2,module2){module2.exports=require("util")}});var require_errors=__commonJS({"node_modules/assert/build/internal/errors.js"(exports2,module2){"use\
 strict";function _typeof(o){"@babel/helpers - typeof";return _typeof=typeof Symbol=="function"&&typeof Symbol.
iterator=="symbol"?function(o2){return typeof o2}:function(o2){return o2&&typeof Symbol=="function"&&
o2.constructor===Symbol&&o2!==Symbol.prototype?"symbol":typeof o2},_typeof(o)}function _defineProperties(target,props){
for(var i=0;i<props.length;i++){var descriptor=props[i];descriptor.enumerable=descriptor.enumerable||
!1,descriptor.configurable=!0,"value"in descriptor&&(descriptor.writable=!0),Object.defineProperty(target,
_toPropertyKey(descriptor.key),descriptor)}}function _createClass(Constructor,protoProps,staticProps){
return protoProps&&_defineProperties(Constructor.prototype,protoProps),staticProps&&_defineProperties(
Constructor,staticProps),Object.defineProperty(Constructor,"prototype",{writable:!1}),Constructor}function _toPropertyKey(arg){
var key=_toPrimitive(arg,"string");return _typeof(key)==="symbol"?key:String(key)}function _toPrimitive(input,hint){
if(_typeof(input)!=="object"||input===null)return input;var prim=input[Symbol.toPrimitive];if(prim!==
void 0){var res=prim.call(input,hint||"default");if(_typeof(res)!=="object")return res;throw new TypeError(
"@@toPrimitive must return a primitive value.")}return(hint==="string"?String:Number)(input)}function _classCallCheck(instance,Constructor){
if(!(instance instanceof Constructor))throw new TypeError("Cannot call a class as a function")}function _inherits(subClass,superClass){
if(typeof superClass!="function"&&superClass!==null)throw new TypeError("Super expression must eithe\
r be null or a function");subClass.prototype=Object.create(superClass&&superClass.prototype,{constructor:{
value:subClass,writable:!0,configurable:!0}}),Object.defineProperty(subClass,"prototype",{writable:!1}),
superClass&&_setPrototypeOf(subClass,superClass)}function _setPrototypeOf(o,p){return _setPrototypeOf=
Object.setPrototypeOf?Object.setPrototypeOf.bind():function(o2,p2){return o2.__proto__=p2,o2},_setPrototypeOf(
o,p)}function _createSuper(Derived){var hasNativeReflectConstruct=_isNativeReflectConstruct();return function(){
var Super=_getPrototypeOf(Derived),result;if(hasNativeReflectConstruct){var NewTarget=_getPrototypeOf(
this).constructor;result=Reflect.construct(Super,arguments,NewTarget)}else result=Super.apply(this,arguments);
return _possibleConstructorReturn(this,result)}}function _possibleConstructorReturn(self,call){if(call&&
(_typeof(call)==="object"||typeof call=="function"))return call;if(call!==void 0)throw new TypeError(
"Derived constructors may only return object or undefined");return _assertThisInitialized(self)}function _assertThisInitialized(self){
if(self===void 0)throw new ReferenceError("this hasn't been initialised - super() hasn't been called");
return self}function _isNativeReflectConstruct(){if(typeof Reflect>"u"||!Reflect.construct||Reflect.
construct.sham)return!1;if(typeof Proxy=="function")return!0;try{return Boolean.prototype.valueOf.call(
Reflect.construct(Boolean,[],function(){})),!0}catch{return!1}}function _getPrototypeOf(o){return _getPrototypeOf=
Object.setPrototypeOf?Object.getPrototypeOf.bind():function(o2){return o2.__proto__||Object.getPrototypeOf(
o2)},_getPrototypeOf(o)}var codes={},assert,util;function createErrorType(code,message,Base){Base||(Base=
Error);function getMessage(arg1,arg2,arg3){return typeof message=="string"?message:message(arg1,arg2,
arg3)}var NodeError=(function(_Base){_inherits(NodeError2,_Base);var _super=_createSuper(NodeError2);
function NodeError2(arg1,arg2,arg3){var _this;return _classCallCheck(this,NodeError2),_this=_super.call(
this,getMessage(arg1,arg2,arg3)),_this.code=code,_this}return _createClass(NodeError2)})(Base);codes[code]=
NodeError}function oneOf(expected,thing){if(Array.isArray(expected)){var len=expected.length;return expected=
expected.map(function(i){return String(i)}),len>2?"one of ".concat(thing," ").concat(expected.slice(
0,len-1).join(", "),", or ")+expected[len-1]:len===2?"one of ".concat(thing," ").concat(expected[0],
" or ").concat(expected[1]):"of ".concat(thing," ").concat(expected[0])}else return"of ".concat(thing,
" ").concat(String(expected))}function startsWith(str,search,pos){return str.substr(!pos||pos<0?0:+pos,
search.length)===search}function endsWith(str,search,this_len){return(this_len===void 0||this_len>str.
length)&&(this_len=str.length),str.substring(this_len-search.length,this_len)===search}function includes(str,search,start){
return typeof start!="number"&&(start=0),start+search.length>str.length?!1:str.indexOf(search,start)!==
-1}createErrorType("ERR_AMBIGUOUS_ARGUMENT",'The "%s" argument is ambiguous. %s',TypeError);createErrorType(
"ERR_INVALID_ARG_TYPE",function(name,expected,actual){assert===void 0&&(assert=require_assert()),assert(
typeof name=="string","'name' must be a string");var determiner;typeof expected=="string"&&startsWith(
expected,"not ")?(determiner="must not be",expected=expected.replace(/^not /,"")):determiner="must b\
e";var msg;if(endsWith(name," argument"))msg="The ".concat(name," ").concat(determiner," ").concat(oneOf(
expected,"type"));else{var type=includes(name,".")?"property":"argument";msg='The "'.concat(name,'" ').
concat(type," ").concat(determiner," ").concat(oneOf(expected,"type"))}return msg+=". Received type ".
concat(_typeof(actual)),msg},TypeError);createErrorType("ERR_INVALID_ARG_VALUE",function(name,value){
var reason=arguments.length>2&&arguments[2]!==void 0?arguments[2]:"is invalid";util===void 0&&(util=
require_util());var inspected=util.inspect(value);return inspected.length>128&&(inspected="".concat(
inspected.slice(0,128),"...")),"The argument '".concat(name,"' ").concat(reason,". Received ").concat(
inspected)},TypeError,RangeError);createErrorType("ERR_INVALID_RETURN_VALUE",function(input,name,value){
var type;return value&&value.constructor&&value.constructor.name?type="instance of ".concat(value.constructor.
name):type="type ".concat(_typeof(value)),"Expected ".concat(input,' to be returned from the "').concat(
name,'"')+" function but got ".concat(type,".")},TypeError);createErrorType("ERR_MISSING_ARGS",function(){
for(var _len=arguments.length,args=new Array(_len),_key=0;_key<_len;_key++)args[_key]=arguments[_key];
assert===void 0&&(assert=require_assert()),assert(args.length>0,"At least one arg needs to be specif\
ied");var msg="The ",len=args.length;switch(args=args.map(function(a){return'"'.concat(a,'"')}),len){case 1:
msg+="".concat(args[0]," argument");break;case 2:msg+="".concat(args[0]," and ").concat(args[1]," ar\
guments");break;default:msg+=args.slice(0,len-1).join(", "),msg+=", and ".concat(args[len-1]," argum\
ents");break}return"".concat(msg," must be specified")},TypeError);module2.exports.codes=codes}});var require_assertion_error=__commonJS({"node_modules/assert/build/internal/assert/assertion_error.j\
s"(exports2,module2){"use strict";function ownKeys(e,r){var t=Object.keys(e);if(Object.getOwnPropertySymbols){
var o=Object.getOwnPropertySymbols(e);r&&(o=o.filter(function(r2){return Object.getOwnPropertyDescriptor(
e,r2).enumerable})),t.push.apply(t,o)}return t}function _objectSpread(e){for(var r=1;r<arguments.length;r++){
var t=arguments[r]!=null?arguments[r]:{};r%2?ownKeys(Object(t),!0).forEach(function(r2){_defineProperty(
e,r2,t[r2])}):Object.getOwnPropertyDescriptors?Object.defineProperties(e,Object.getOwnPropertyDescriptors(
t)):ownKeys(Object(t)).forEach(function(r2){Object.defineProperty(e,r2,Object.getOwnPropertyDescriptor(
t,r2))})}return e}function _defineProperty(obj,key,value){return key=_toPropertyKey(key),key in obj?
Object.defineProperty(obj,key,{value,enumerable:!0,configurable:!0,writable:!0}):obj[key]=value,obj}
function _classCallCheck(instance,Constructor){if(!(instance instanceof Constructor))throw new TypeError(
"Cannot call a class as a function")}function _defineProperties(target,props){for(var i=0;i<props.length;i++){
var descriptor=props[i];descriptor.enumerable=descriptor.enumerable||!1,descriptor.configurable=!0,"\
value"in descriptor&&(descriptor.writable=!0),Object.defineProperty(target,_toPropertyKey(descriptor.
key),descriptor)}}function _createClass(Constructor,protoProps,staticProps){return protoProps&&_defineProperties(
Constructor.prototype,protoProps),staticProps&&_defineProperties(Constructor,staticProps),Object.defineProperty(
Constructor,"prototype",{writable:!1}),Constructor}function _toPropertyKey(arg){var key=_toPrimitive(
arg,"string");return _typeof(key)==="symbol"?key:String(key)}function _toPrimitive(input,hint){if(_typeof(
input)!=="object"||input===null)return input;var prim=input[Symbol.toPrimitive];if(prim!==void 0){var res=prim.
call(input,hint||"default");if(_typeof(res)!=="object")return res;throw new TypeError("@@toPrimitive\
 must return a primitive value.")}return(hint==="string"?String:Number)(input)}function _inherits(subClass,superClass){
if(typeof superClass!="function"&&superClass!==null)throw new TypeError("Super expression must eithe\
r be null or a function");subClass.prototype=Object.create(superClass&&superClass.prototype,{constructor:{
value:subClass,writable:!0,configurable:!0}}),Object.defineProperty(subClass,"prototype",{writable:!1}),
superClass&&_setPrototypeOf(subClass,superClass)}function _createSuper(Derived){var hasNativeReflectConstruct=_isNativeReflectConstruct();
return function(){var Super=_getPrototypeOf(Derived),result;if(hasNativeReflectConstruct){var NewTarget=_getPrototypeOf(
this).constructor;result=Reflect.construct(Super,arguments,NewTarget)}else result=Super.apply(this,arguments);
return _possibleConstructorReturn(this,result)}}function _possibleConstructorReturn(self,call){if(call&&
(_typeof(call)==="object"||typeof call=="function"))return call;if(call!==void 0)throw new TypeError(
"Derived constructors may only return object or undefined");return _assertThisInitialized(self)}function _assertThisInitialized(self){
if(self===void 0)throw new ReferenceError("this hasn't been initialised - super() hasn't been called");
return self}function _wrapNativeSuper(Class){var _cache=typeof Map=="function"?new Map:void 0;return _wrapNativeSuper=
function(Class2){if(Class2===null||!_isNativeFunction(Class2))return Class2;if(typeof Class2!="funct\
ion")throw new TypeError("Super expression must either be null or a function");if(typeof _cache<"u"){
if(_cache.has(Class2))return _cache.get(Class2);_cache.set(Class2,Wrapper)}function Wrapper(){return _construct(
Class2,arguments,_getPrototypeOf(this).constructor)}return Wrapper.prototype=Object.create(Class2.prototype,
{constructor:{value:Wrapper,enumerable:!1,writable:!0,configurable:!0}}),_setPrototypeOf(Wrapper,Class2)},
_wrapNativeSuper(Class)}function _construct(Parent,args,Class){return _isNativeReflectConstruct()?_construct=
Reflect.construct.bind():_construct=function(Parent2,args2,Class2){var a=[null];a.push.apply(a,args2);
var Constructor=Function.bind.apply(Parent2,a),instance=new Constructor;return Class2&&_setPrototypeOf(
instance,Class2.prototype),instance},_construct.apply(null,arguments)}function _isNativeReflectConstruct(){
if(typeof Reflect>"u"||!Reflect.construct||Reflect.construct.sham)return!1;if(typeof Proxy=="functio\
n")return!0;try{return Boolean.prototype.valueOf.call(Reflect.construct(Boolean,[],function(){})),!0}catch{
return!1}}function _isNativeFunction(fn){return Function.toString.call(fn).indexOf("[native code]")!==
-1}function _setPrototypeOf(o,p){return _setPrototypeOf=Object.setPrototypeOf?Object.setPrototypeOf.
bind():function(o2,p2){return o2.__proto__=p2,o2},_setPrototypeOf(o,p)}function _getPrototypeOf(o){return _getPrototypeOf=
Object.setPrototypeOf?Object.getPrototypeOf.bind():function(o2){return o2.__proto__||Object.getPrototypeOf(
o2)},_getPrototypeOf(o)}function _typeof(o){"@babel/helpers - typeof";return _typeof=typeof Symbol==
"function"&&typeof Symbol.iterator=="symbol"?function(o2){return typeof o2}:function(o2){return o2&&
typeof Symbol=="function"&&o2.constructor===Symbol&&o2!==Symbol.prototype?"symbol":typeof o2},_typeof(
o)}var _require=require_util(),inspect=_require.inspect,_require2=require_errors(),ERR_INVALID_ARG_TYPE=_require2.
codes.ERR_INVALID_ARG_TYPE;function endsWith(str,search,this_len){return(this_len===void 0||this_len>
str.length)&&(this_len=str.length),str.substring(this_len-search.length,this_len)===search}function repeat(str,count){
if(count=Math.floor(count),str.length==0||count==0)return"";var maxCount=str.length*count;for(count=
Math.floor(Math.log(count)/Math.log(2));count;)str+=str,count--;return str+=str.substring(0,maxCount-
str.length),str}var blue="",green="",red="",white="",kReadableOperator={deepStrictEqual:"Expected va\
lues to be strictly deep-equal:",strictEqual:"Expected values to be strictly equal:",strictEqualObject:'\
Expected "actual" to be reference-equal to "expected":',deepEqual:"Expected values to be loosely dee\
p-equal:",equal:"Expected values to be loosely equal:",notDeepStrictEqual:'Expected "actual" not to \
be strictly deep-equal to:',notStrictEqual:'Expected "actual" to be strictly unequal to:',notStrictEqualObject:'\
Expected "actual" not to be reference-equal to "expected":',notDeepEqual:'Expected "actual" not to b\
e loosely deep-equal to:',notEqual:'Expected "actual" to be loosely unequal to:',notIdentical:"Value\
s identical but not reference-equal:"},kMaxShortLength=10;function copyError(source){var keys=Object.
keys(source),target=Object.create(Object.getPrototypeOf(source));return keys.forEach(function(key){target[key]=
source[key]}),Object.defineProperty(target,"message",{value:source.message}),target}function inspectValue(val){
return inspect(val,{compact:!1,customInspect:!1,depth:1e3,maxArrayLength:1/0,showHidden:!1,breakLength:1/0,
showProxy:!1,sorted:!0,getters:!0})}function createErrDiff(actual,expected,operator){var other="",res="",
lastPos=0,end="",skipped=!1,actualInspected=inspectValue(actual),actualLines=actualInspected.split(`\

`),expectedLines=inspectValue(expected).split(`
`),i=0,indicator="";if(operator==="strictEqual"&&_typeof(actual)==="object"&&_typeof(expected)==="ob\
ject"&&actual!==null&&expected!==null&&(operator="strictEqualObject"),actualLines.length===1&&expectedLines.
length===1&&actualLines[0]!==expectedLines[0]){var inputLength=actualLines[0].length+expectedLines[0].
length;if(inputLength<=kMaxShortLength){if((_typeof(actual)!=="object"||actual===null)&&(_typeof(expected)!==
"object"||expected===null)&&(actual!==0||expected!==0))return"".concat(kReadableOperator[operator],`\


`)+"".concat(actualLines[0]," !== ").concat(expectedLines[0],`
`)}else if(operator!=="strictEqualObject"){var maxLength=process.stderr&&process.stderr.isTTY?process.
stderr.columns:80;if(inputLength<maxLength){for(;actualLines[0][i]===expectedLines[0][i];)i++;i>2&&(indicator=
`
  `.concat(repeat(" ",i),"^"),i=0)}}}for(var a=actualLines[actualLines.length-1],b=expectedLines[expectedLines.
length-1];a===b&&(i++<2?end=`
  `.concat(a).concat(end):other=a,actualLines.pop(),expectedLines.pop(),!(actualLines.length===0||expectedLines.
length===0));)a=actualLines[actualLines.length-1],b=expectedLines[expectedLines.length-1];var maxLines=Math.
max(actualLines.length,expectedLines.length);if(maxLines===0){var _actualLines=actualInspected.split(
`
`);if(_actualLines.length>30)for(_actualLines[26]="".concat(blue,"...").concat(white);_actualLines.length>
27;)_actualLines.pop();return"".concat(kReadableOperator.notIdentical,`

`).concat(_actualLines.join(`
`),`
`)}i>3&&(end=`
`.concat(blue,"...").concat(white).concat(end),skipped=!0),other!==""&&(end=`
  `.concat(other).concat(end),other="");var printedLines=0,msg=kReadableOperator[operator]+`
`.concat(green,"+ actual").concat(white," ").concat(red,"- expected").concat(white),skippedMsg=" ".concat(
blue,"...").concat(white," Lines skipped");for(i=0;i<maxLines;i++){var cur=i-lastPos;if(actualLines.
length<i+1)cur>1&&i>2&&(cur>4?(res+=`
`.concat(blue,"...").concat(white),skipped=!0):cur>3&&(res+=`
  `.concat(expectedLines[i-2]),printedLines++),res+=`
  `.concat(expectedLines[i-1]),printedLines++),lastPos=i,other+=`
`.concat(red,"-").concat(white," ").concat(expectedLines[i]),printedLines++;else if(expectedLines.length<
i+1)cur>1&&i>2&&(cur>4?(res+=`
`.concat(blue,"...").concat(white),skipped=!0):cur>3&&(res+=`
  `.concat(actualLines[i-2]),printedLines++),res+=`
  `.concat(actualLines[i-1]),printedLines++),lastPos=i,res+=`
`.concat(green,"+").concat(white," ").concat(actualLines[i]),printedLines++;else{var expectedLine=expectedLines[i],
actualLine=actualLines[i],divergingLines=actualLine!==expectedLine&&(!endsWith(actualLine,",")||actualLine.
slice(0,-1)!==expectedLine);divergingLines&&endsWith(expectedLine,",")&&expectedLine.slice(0,-1)===actualLine&&
(divergingLines=!1,actualLine+=","),divergingLines?(cur>1&&i>2&&(cur>4?(res+=`
`.concat(blue,"...").concat(white),skipped=!0):cur>3&&(res+=`
  `.concat(actualLines[i-2]),printedLines++),res+=`
  `.concat(actualLines[i-1]),printedLines++),lastPos=i,res+=`
`.concat(green,"+").concat(white," ").concat(actualLine),other+=`
`.concat(red,"-").concat(white," ").concat(expectedLine),printedLines+=2):(res+=other,other="",(cur===
1||i===0)&&(res+=`
  `.concat(actualLine),printedLines++))}if(printedLines>20&&i<maxLines-2)return"".concat(msg).concat(
skippedMsg,`
`).concat(res,`
`).concat(blue,"...").concat(white).concat(other,`
`)+"".concat(blue,"...").concat(white)}return"".concat(msg).concat(skipped?skippedMsg:"",`
`).concat(res).concat(other).concat(end).concat(indicator)}var AssertionError=(function(_Error,_inspect$custom){
_inherits(AssertionError2,_Error);var _super=_createSuper(AssertionError2);function AssertionError2(options){
var _this;if(_classCallCheck(this,AssertionError2),_typeof(options)!=="object"||options===null)throw new ERR_INVALID_ARG_TYPE(
"options","Object",options);var message=options.message,operator=options.operator,stackStartFn=options.
stackStartFn,actual=options.actual,expected=options.expected,limit=Error.stackTraceLimit;if(Error.stackTraceLimit=
0,message!=null)_this=_super.call(this,String(message));else if(process.stderr&&process.stderr.isTTY&&
(process.stderr&&process.stderr.getColorDepth&&process.stderr.getColorDepth()!==1?(blue="\x1B[34m",green=
"\x1B[32m",white="\x1B[39m",red="\x1B[31m"):(blue="",green="",white="",red="")),_typeof(actual)==="o\
bject"&&actual!==null&&_typeof(expected)==="object"&&expected!==null&&"stack"in actual&&actual instanceof
Error&&"stack"in expected&&expected instanceof Error&&(actual=copyError(actual),expected=copyError(expected)),
operator==="deepStrictEqual"||operator==="strictEqual")_this=_super.call(this,createErrDiff(actual,expected,
operator));else if(operator==="notDeepStrictEqual"||operator==="notStrictEqual"){var base=kReadableOperator[operator],
res=inspectValue(actual).split(`
`);if(operator==="notStrictEqual"&&_typeof(actual)==="object"&&actual!==null&&(base=kReadableOperator.
notStrictEqualObject),res.length>30)for(res[26]="".concat(blue,"...").concat(white);res.length>27;)res.
pop();res.length===1?_this=_super.call(this,"".concat(base," ").concat(res[0])):_this=_super.call(this,
"".concat(base,`

`).concat(res.join(`
`),`
`))}else{var _res=inspectValue(actual),other="",knownOperators=kReadableOperator[operator];operator===
"notDeepEqual"||operator==="notEqual"?(_res="".concat(kReadableOperator[operator],`

`).concat(_res),_res.length>1024&&(_res="".concat(_res.slice(0,1021),"..."))):(other="".concat(inspectValue(
expected)),_res.length>512&&(_res="".concat(_res.slice(0,509),"...")),other.length>512&&(other="".concat(
other.slice(0,509),"...")),operator==="deepEqual"||operator==="equal"?_res="".concat(knownOperators,
`

`).concat(_res,`

should equal

`):other=" ".concat(operator," ").concat(other)),_this=_super.call(this,"".concat(_res).concat(other))}
return Error.stackTraceLimit=limit,_this.generatedMessage=!message,Object.defineProperty(_assertThisInitialized(
_this),"name",{value:"AssertionError [ERR_ASSERTION]",enumerable:!1,writable:!0,configurable:!0}),_this.
code="ERR_ASSERTION",_this.actual=actual,_this.expected=expected,_this.operator=operator,Error.captureStackTrace&&
Error.captureStackTrace(_assertThisInitialized(_this),stackStartFn),_this.stack,_this.name="Assertio\
nError",_possibleConstructorReturn(_this)}return _createClass(AssertionError2,[{key:"toString",value:function(){
return"".concat(this.name," [").concat(this.code,"]: ").concat(this.message)}},{key:_inspect$custom,
value:function(recurseTimes,ctx){return inspect(this,_objectSpread(_objectSpread({},ctx),{},{customInspect:!1,
depth:0}))}}]),AssertionError2})(_wrapNativeSuper(Error),inspect.custom);module2.exports=AssertionError}});var require_polyfill=__commonJS({"instead:object.assign/polyfill"(exports2,module2){module2.exports=
()=>Object.assign}});var require_polyfill2=__commonJS({"instead:object-is/polyfill"(exports2,module2){module2.exports=()=>Object.
is}});var require_callBound=__commonJS({"instead:call-bind/callBound"(exports2,module2){module2.exports=name=>{
let f=name.split(".").reduce((o,k)=>o[k],globalThis);return(self,...args)=>f.apply(self,args)}}});var require_comparisons=__commonJS({"instead:./internal/util/comparisons"(exports2,module2){module2.
exports=require_deepequal()}});var require_assert=__commonJS({"node_modules/assert/build/assert.js"(exports2,module2){"use strict";
function _typeof(o){"@babel/helpers - typeof";return _typeof=typeof Symbol=="function"&&typeof Symbol.
iterator=="symbol"?function(o2){return typeof o2}:function(o2){return o2&&typeof Symbol=="function"&&
o2.constructor===Symbol&&o2!==Symbol.prototype?"symbol":typeof o2},_typeof(o)}function _defineProperties(target,props){
for(var i=0;i<props.length;i++){var descriptor=props[i];descriptor.enumerable=descriptor.enumerable||
!1,descriptor.configurable=!0,"value"in descriptor&&(descriptor.writable=!0),Object.defineProperty(target,
_toPropertyKey(descriptor.key),descriptor)}}function _createClass(Constructor,protoProps,staticProps){
return protoProps&&_defineProperties(Constructor.prototype,protoProps),staticProps&&_defineProperties(
Constructor,staticProps),Object.defineProperty(Constructor,"prototype",{writable:!1}),Constructor}function _toPropertyKey(arg){
var key=_toPrimitive(arg,"string");return _typeof(key)==="symbol"?key:String(key)}function _toPrimitive(input,hint){
if(_typeof(input)!=="object"||input===null)return input;var prim=input[Symbol.toPrimitive];if(prim!==
void 0){var res=prim.call(input,hint||"default");if(_typeof(res)!=="object")return res;throw new TypeError(
"@@toPrimitive must return a primitive value.")}return(hint==="string"?String:Number)(input)}function _classCallCheck(instance,Constructor){
if(!(instance instanceof Constructor))throw new TypeError("Cannot call a class as a function")}var _require=require_errors(),
_require$codes=_require.codes,ERR_AMBIGUOUS_ARGUMENT=_require$codes.ERR_AMBIGUOUS_ARGUMENT,ERR_INVALID_ARG_TYPE=_require$codes.
ERR_INVALID_ARG_TYPE,ERR_INVALID_ARG_VALUE=_require$codes.ERR_INVALID_ARG_VALUE,ERR_INVALID_RETURN_VALUE=_require$codes.
ERR_INVALID_RETURN_VALUE,ERR_MISSING_ARGS=_require$codes.ERR_MISSING_ARGS,AssertionError=require_assertion_error(),
_require2=require_util(),inspect=_require2.inspect,_require$types=require_util().types,isPromise=_require$types.
isPromise,isRegExp=_require$types.isRegExp,objectAssign=require_polyfill()(),objectIs=require_polyfill2()(),
RegExpPrototypeTest=require_callBound()("RegExp.prototype.test"),isDeepEqual,isDeepStrictEqual2;function lazyLoadComparison(){
var comparison=require_comparisons();isDeepEqual=comparison.isDeepEqual,isDeepStrictEqual2=comparison.
isDeepStrictEqual}var warned=!1,assert=module2.exports=ok,NO_EXCEPTION_SENTINEL={};function innerFail(obj){
throw obj.message instanceof Error?obj.message:new AssertionError(obj)}function fail(actual,expected,message,operator,stackStartFn){
var argsLen=arguments.length,internalMessage;if(argsLen===0)internalMessage="Failed";else if(argsLen===
1)message=actual,actual=void 0;else{if(warned===!1){warned=!0;var warn=process.emitWarning?process.emitWarning:
console.warn.bind(console);warn("assert.fail() with more than one argument is deprecated. Please use\
 assert.strictEqual() instead or only pass a message.","DeprecationWarning","DEP0094")}argsLen===2&&
(operator="!=")}if(message instanceof Error)throw message;var errArgs={actual,expected,operator:operator===
void 0?"fail":operator,stackStartFn:stackStartFn||fail};message!==void 0&&(errArgs.message=message);
var err=new AssertionError(errArgs);throw internalMessage&&(err.message=internalMessage,err.generatedMessage=
!0),err}assert.fail=fail;assert.AssertionError=AssertionError;function innerOk(fn,argLen,value,message){
if(!value){var generatedMessage=!1;if(argLen===0)generatedMessage=!0,message="No value argument pass\
ed to `assert.ok()`";else if(message instanceof Error)throw message;var err=new AssertionError({actual:value,
expected:!0,message,operator:"==",stackStartFn:fn});throw err.generatedMessage=generatedMessage,err}}
function ok(){for(var _len=arguments.length,args=new Array(_len),_key=0;_key<_len;_key++)args[_key]=
arguments[_key];innerOk.apply(void 0,[ok,args.length].concat(args))}assert.ok=ok;assert.equal=function equal(actual,expected,message){
if(arguments.length<2)throw new ERR_MISSING_ARGS("actual","expected");actual!=expected&&innerFail({actual,
expected,message,operator:"==",stackStartFn:equal})};assert.notEqual=function notEqual(actual,expected,message){
if(arguments.length<2)throw new ERR_MISSING_ARGS("actual","expected");actual==expected&&innerFail({actual,
expected,message,operator:"!=",stackStartFn:notEqual})};assert.deepEqual=function deepEqual(actual,expected,message){
if(arguments.length<2)throw new ERR_MISSING_ARGS("actual","expected");isDeepEqual===void 0&&lazyLoadComparison(),
isDeepEqual(actual,expected)||innerFail({actual,expected,message,operator:"deepEqual",stackStartFn:deepEqual})};
assert.notDeepEqual=function notDeepEqual(actual,expected,message){if(arguments.length<2)throw new ERR_MISSING_ARGS(
"actual","expected");isDeepEqual===void 0&&lazyLoadComparison(),isDeepEqual(actual,expected)&&innerFail(
{actual,expected,message,operator:"notDeepEqual",stackStartFn:notDeepEqual})};assert.deepStrictEqual=
function deepStrictEqual(actual,expected,message){if(arguments.length<2)throw new ERR_MISSING_ARGS("\
actual","expected");isDeepEqual===void 0&&lazyLoadComparison(),isDeepStrictEqual2(actual,expected)||
innerFail({actual,expected,message,operator:"deepStrictEqual",stackStartFn:deepStrictEqual})};assert.
notDeepStrictEqual=notDeepStrictEqual;function notDeepStrictEqual(actual,expected,message){if(arguments.
length<2)throw new ERR_MISSING_ARGS("actual","expected");isDeepEqual===void 0&&lazyLoadComparison(),
isDeepStrictEqual2(actual,expected)&&innerFail({actual,expected,message,operator:"notDeepStrictEqual",
stackStartFn:notDeepStrictEqual})}assert.strictEqual=function strictEqual(actual,expected,message){if(arguments.
length<2)throw new ERR_MISSING_ARGS("actual","expected");objectIs(actual,expected)||innerFail({actual,
expected,message,operator:"strictEqual",stackStartFn:strictEqual})};assert.notStrictEqual=function notStrictEqual(actual,expected,message){
if(arguments.length<2)throw new ERR_MISSING_ARGS("actual","expected");objectIs(actual,expected)&&innerFail(
{actual,expected,message,operator:"notStrictEqual",stackStartFn:notStrictEqual})};var Comparison=_createClass(
function Comparison2(obj,keys,actual){var _this=this;_classCallCheck(this,Comparison2),keys.forEach(
function(key){key in obj&&(actual!==void 0&&typeof actual[key]=="string"&&isRegExp(obj[key])&&RegExpPrototypeTest(
obj[key],actual[key])?_this[key]=actual[key]:_this[key]=obj[key])})});function compareExceptionKey(actual,expected,key,message,keys,fn){
if(!(key in actual)||!isDeepStrictEqual2(actual[key],expected[key])){if(!message){var a=new Comparison(
actual,keys),b=new Comparison(expected,keys,actual),err=new AssertionError({actual:a,expected:b,operator:"\
deepStrictEqual",stackStartFn:fn});throw err.actual=actual,err.expected=expected,err.operator=fn.name,
err}innerFail({actual,expected,message,operator:fn.name,stackStartFn:fn})}}function expectedException(actual,expected,msg,fn){
if(typeof expected!="function"){if(isRegExp(expected))return RegExpPrototypeTest(expected,actual);if(arguments.
length===2)throw new ERR_INVALID_ARG_TYPE("expected",["Function","RegExp"],expected);if(_typeof(actual)!==
"object"||actual===null){var err=new AssertionError({actual,expected,message:msg,operator:"deepStric\
tEqual",stackStartFn:fn});throw err.operator=fn.name,err}var keys=Object.keys(expected);if(expected instanceof
Error)keys.push("name","message");else if(keys.length===0)throw new ERR_INVALID_ARG_VALUE("error",expected,
"may not be an empty object");return isDeepEqual===void 0&&lazyLoadComparison(),keys.forEach(function(key){
typeof actual[key]=="string"&&isRegExp(expected[key])&&RegExpPrototypeTest(expected[key],actual[key])||
compareExceptionKey(actual,expected,key,msg,keys,fn)}),!0}return expected.prototype!==void 0&&actual instanceof
expected?!0:Error.isPrototypeOf(expected)?!1:expected.call({},actual)===!0}function getActual(fn){if(typeof fn!=
"function")throw new ERR_INVALID_ARG_TYPE("fn","Function",fn);try{fn()}catch(e){return e}return NO_EXCEPTION_SENTINEL}
function checkIsPromise(obj){return isPromise(obj)||obj!==null&&_typeof(obj)==="object"&&typeof obj.
then=="function"&&typeof obj.catch=="function"}function waitForActual(promiseFn){return Promise.resolve().
then(function(){var resultPromise;if(typeof promiseFn=="function"){if(resultPromise=promiseFn(),!checkIsPromise(
resultPromise))throw new ERR_INVALID_RETURN_VALUE("instance of Promise","promiseFn",resultPromise)}else if(checkIsPromise(
promiseFn))resultPromise=promiseFn;else throw new ERR_INVALID_ARG_TYPE("promiseFn",["Function","Prom\
ise"],promiseFn);return Promise.resolve().then(function(){return resultPromise}).then(function(){return NO_EXCEPTION_SENTINEL}).
catch(function(e){return e})})}function expectsError(stackStartFn,actual,error,message){if(typeof error==
"string"){if(arguments.length===4)throw new ERR_INVALID_ARG_TYPE("error",["Object","Error","Function",
"RegExp"],error);if(_typeof(actual)==="object"&&actual!==null){if(actual.message===error)throw new ERR_AMBIGUOUS_ARGUMENT(
"error/message",'The error message "'.concat(actual.message,'" is identical to the message.'))}else if(actual===
error)throw new ERR_AMBIGUOUS_ARGUMENT("error/message",'The error "'.concat(actual,'" is identical t\
o the message.'));message=error,error=void 0}else if(error!=null&&_typeof(error)!=="object"&&typeof error!=
"function")throw new ERR_INVALID_ARG_TYPE("error",["Object","Error","Function","RegExp"],error);if(actual===
NO_EXCEPTION_SENTINEL){var details="";error&&error.name&&(details+=" (".concat(error.name,")")),details+=
message?": ".concat(message):".";var fnType=stackStartFn.name==="rejects"?"rejection":"exception";innerFail(
{actual:void 0,expected:error,operator:stackStartFn.name,message:"Missing expected ".concat(fnType).
concat(details),stackStartFn})}if(error&&!expectedException(actual,error,message,stackStartFn))throw actual}
function expectsNoError(stackStartFn,actual,error,message){if(actual!==NO_EXCEPTION_SENTINEL){if(typeof error==
"string"&&(message=error,error=void 0),!error||expectedException(actual,error)){var details=message?
": ".concat(message):".",fnType=stackStartFn.name==="doesNotReject"?"rejection":"exception";innerFail(
{actual,expected:error,operator:stackStartFn.name,message:"Got unwanted ".concat(fnType).concat(details,
`
`)+'Actual message: "'.concat(actual&&actual.message,'"'),stackStartFn})}throw actual}}assert.throws=
function throws(promiseFn){for(var _len2=arguments.length,args=new Array(_len2>1?_len2-1:0),_key2=1;_key2<
_len2;_key2++)args[_key2-1]=arguments[_key2];expectsError.apply(void 0,[throws,getActual(promiseFn)].
concat(args))};assert.rejects=function rejects(promiseFn){for(var _len3=arguments.length,args=new Array(
_len3>1?_len3-1:0),_key3=1;_key3<_len3;_key3++)args[_key3-1]=arguments[_key3];return waitForActual(promiseFn).
then(function(result){return expectsError.apply(void 0,[rejects,result].concat(args))})};assert.doesNotThrow=
function doesNotThrow(fn){for(var _len4=arguments.length,args=new Array(_len4>1?_len4-1:0),_key4=1;_key4<
_len4;_key4++)args[_key4-1]=arguments[_key4];expectsNoError.apply(void 0,[doesNotThrow,getActual(fn)].
concat(args))};assert.doesNotReject=function doesNotReject(fn){for(var _len5=arguments.length,args=new Array(
_len5>1?_len5-1:0),_key5=1;_key5<_len5;_key5++)args[_key5-1]=arguments[_key5];return waitForActual(fn).
then(function(result){return expectsNoError.apply(void 0,[doesNotReject,result].concat(args))})};assert.
ifError=function ifError(err){if(err!=null){var message="ifError got unwanted exception: ";_typeof(err)===
"object"&&typeof err.message=="string"?err.message.length===0&&err.constructor?message+=err.constructor.
name:message+=err.message:message+=inspect(err);var newErr=new AssertionError({actual:err,expected:null,
operator:"ifError",message,stackStartFn:ifError}),origStack=err.stack;if(typeof origStack=="string"){
var tmp2=origStack.split(`
`);tmp2.shift();for(var tmp1=newErr.stack.split(`
`),i=0;i<tmp2.length;i++){var pos=tmp1.indexOf(tmp2[i]);if(pos!==-1){tmp1=tmp1.slice(0,pos);break}}newErr.
stack="".concat(tmp1.join(`
`),`
`).concat(tmp2.join(`
`))}throw newErr}};function internalMatch(string,regexp,message,fn,fnName){if(!isRegExp(regexp))throw new ERR_INVALID_ARG_TYPE(
"regexp","RegExp",regexp);var match=fnName==="match";if(typeof string!="string"||RegExpPrototypeTest(
regexp,string)!==match){if(message instanceof Error)throw message;var generatedMessage=!message;message=
message||(typeof string!="string"?'The "string" argument must be of type string. Received type '+"".
concat(_typeof(string)," (").concat(inspect(string),")"):(match?"The input did not match the regular\
 expression ":"The input was expected to not match the regular expression ")+"".concat(inspect(regexp),
`. Input:

`).concat(inspect(string),`
`));var err=new AssertionError({actual:string,expected:regexp,message,operator:fnName,stackStartFn:fn});
throw err.generatedMessage=generatedMessage,err}}assert.match=function match(string,regexp,message){
internalMatch(string,regexp,message,match,"match")};assert.doesNotMatch=function doesNotMatch(string,regexp,message){
internalMatch(string,regexp,message,doesNotMatch,"doesNotMatch")};function strict(){for(var _len6=arguments.
length,args=new Array(_len6),_key6=0;_key6<_len6;_key6++)args[_key6]=arguments[_key6];innerOk.apply(
void 0,[strict,args.length].concat(args))}assert.strict=objectAssign(strict,assert,{equal:assert.strictEqual,
deepEqual:assert.deepStrictEqual,notEqual:assert.notStrictEqual,notDeepEqual:assert.notDeepStrictEqual});
assert.strict.strict=assert.strict}});var{isDeepStrictEqual}=require_deepequal();core.deepEqual=isDeepStrictEqual;module.exports=require_assert();
core.named({AssertionError:module.exports.AssertionError});
return module.exports})
