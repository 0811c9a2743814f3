(function(host,core){"use strict";var module={exports:{}},exports=module.exports,require=core.module;var __getOwnPropNames=Object.getOwnPropertyNames;var __commonJS=(cb,mod)=>function(){try{return mod||(0,cb[__getOwnPropNames(cb)[0]])((mod={exports:{}}).
exports,mod),mod.exports}catch(e){throw mod=0,e}};var require_primordials=__commonJS({"parts/lib/primordials.js"(exports2,module2){var uncurryThis=Function.
prototype.bind.bind(Function.prototype.call),applyBind=Function.prototype.bind.bind(Function.prototype.
apply),TypedArray=Object.getPrototypeOf(Uint8Array),iterate=list=>list[Symbol.iterator](),known={__proto__:null,
globalThis,uncurryThis,applyBind,SafeMap:Map,SafeSet:Set,SafeWeakMap:WeakMap,SafeWeakSet:WeakSet,SafeStringIterator:function(text){
return iterate(text)},SafeArrayIterator:function(list){return iterate(list)},internalBinding:()=>({hasIntl:!1}),
ArrayPrototypePushApply:applyBind(Array.prototype.push),SafeArrayPrototypePushApply(to,from){for(let value of from)
to.push(value)}},parts=/^(AggregateError|ArrayBuffer|Array|BigInt|Boolean|DataView|Date|Error|Function|JSON|Map|Math|Number|Object|Promise|Proxy|RangeError|Reflect|RegExp|Set|String|Symbol|TypedArray|TypeError|Uint8Array|WeakMap|WeakSet)(Prototype)?(.*)$/,
lower=name=>name[0].toLowerCase()+name.slice(1);function key(of,name){return lower(name)in of?lower(
name):(name.startsWith("Symbol")&&name!=="Symbol"?Symbol[lower(name.slice(6))]:void 0)??name}function find(name){
let[,global,prototype,rest]=parts.exec(name)??[],Class=global==="TypedArray"?TypedArray:globalThis[global],
of=prototype?Class?.prototype:Class;if(of===void 0)throw new Error(`there is no ${name}`);if(rest===
"")return of;let at=Object.getOwnPropertyDescriptor(of,key(of,rest));if(at===void 0&&rest.startsWith(
"Get")&&(at=Object.getOwnPropertyDescriptor(of,key(of,rest.slice(3)))),at===void 0)throw new Error(`\
there is no ${name}`);let value=at.get??at.value;return prototype&&typeof value=="function"?uncurryThis(
value):value}module2.exports=new Proxy(known,{get:(have,name)=>have[name]??=find(name)})}});var require_primordials2=__commonJS({"instead:primordials"(exports2,module2){module2.exports=require_primordials()}});var require_inspect=__commonJS({"node_modules/node-inspect-extracted/dist/inspect.js"(exports2,module2){
(function(t,e){typeof exports2=="object"&&typeof module2=="object"?module2.exports=e():typeof define==
"function"&&define.amd?define([],e):typeof exports2=="object"?exports2.util=e():t.util=e()})(exports2,
()=>(()=>{"use strict";var t={308(t2,e2,n){let r=n(80),{ArrayPrototypeMap:o}=r;e2.h=class{hexSlice(t3=0,e3){
return o(this.slice(t3,e3),t4=>("00"+t4.toString(16)).slice(-2)).join("")}}},160(t2,e2,n){let r=n(80),
{AggregateError:o,AggregateErrorPrototype:i,Array:l,ArrayBuffer:s,ArrayBufferPrototype:c,ArrayIsArray:a,
ArrayPrototype:u,ArrayPrototypeFilter:f,ArrayPrototypeForEach:p,ArrayPrototypeIncludes:y,ArrayPrototypeIndexOf:g,
ArrayPrototypeJoin:h,ArrayPrototypeMap:d,ArrayPrototypePop:m,ArrayPrototypePush:b,ArrayPrototypePushApply:$,
ArrayPrototypeSlice:P,ArrayPrototypeSort:x,ArrayPrototypeSplice:S,ArrayPrototypeUnshift:A,BigIntPrototypeValueOf:v,
Boolean:_,BooleanPrototype:w,BooleanPrototypeValueOf:O,DataView:E,DataViewPrototype:R,Date:L,DatePrototype:I,
DatePrototypeGetTime:k,DatePrototypeToISOString:j,DatePrototypeToString:z,Error:B,ErrorPrototype:T,ErrorPrototypeToString:M,
Function:N,FunctionPrototype:F,FunctionPrototypeBind:C,FunctionPrototypeCall:D,FunctionPrototypeSymbolHasInstance:W,
FunctionPrototypeToString:H,JSONStringify:U,Map:G,MapPrototype:V,MapPrototypeEntries:Z,MapPrototypeGetSize:Y,
MathFloor:q,MathMax:J,MathMin:K,MathRound:Q,MathSqrt:X,MathTrunc:tt,Number:et,NumberIsFinite:nt,NumberIsNaN:rt,
NumberParseFloat:ot,NumberParseInt:it,NumberPrototype:lt,NumberPrototypeToString:st,NumberPrototypeValueOf:ct,
Object:at,ObjectAssign:ut,ObjectDefineProperty:ft,ObjectGetOwnPropertyDescriptor:pt,ObjectGetOwnPropertyNames:yt,
ObjectGetOwnPropertySymbols:gt,ObjectGetPrototypeOf:ht,ObjectIs:dt,ObjectKeys:mt,ObjectPrototype:bt,
ObjectPrototypeHasOwnProperty:$t,ObjectPrototypePropertyIsEnumerable:Pt,ObjectPrototypeToString:xt,ObjectSeal:St,
ObjectSetPrototypeOf:At,Promise:vt,PromisePrototype:_t,RangeError:wt,RangeErrorPrototype:Ot,ReflectApply:Et,
ReflectOwnKeys:Rt,RegExp:Lt,RegExpPrototype:It,RegExpPrototypeExec:kt,RegExpPrototypeSymbolReplace:jt,
RegExpPrototypeSymbolSplit:zt,RegExpPrototypeToString:Bt,SafeMap:Tt,SafeSet:Mt,SafeStringIterator:Nt,
Set:Ft,SetPrototype:Ct,SetPrototypeGetSize:Dt,SetPrototypeValues:Wt,String:Ht,StringPrototype:Ut,StringPrototypeCharCodeAt:Gt,
StringPrototypeCodePointAt:Vt,StringPrototypeEndsWith:Zt,StringPrototypeIncludes:Yt,StringPrototypeIndexOf:qt,
StringPrototypeLastIndexOf:Jt,StringPrototypeNormalize:Kt,StringPrototypePadEnd:Qt,StringPrototypePadStart:Xt,
StringPrototypeRepeat:te,StringPrototypeReplace:ee,StringPrototypeReplaceAll:ne,StringPrototypeSlice:re,
StringPrototypeSplit:oe,StringPrototypeStartsWith:ie,StringPrototypeToLowerCase:le,StringPrototypeValueOf:se,
SymbolIterator:ce,SymbolPrototypeToString:ae,SymbolPrototypeValueOf:ue,SymbolToPrimitive:fe,SymbolToStringTag:pe,
TypeError:ye,TypeErrorPrototype:ge,TypedArray:he,TypedArrayPrototype:de,TypedArrayPrototypeGetLength:me,
TypedArrayPrototypeGetSymbolToStringTag:be,Uint8Array:$e,WeakMap:Pe,WeakMapPrototype:xe,WeakSet:Se,WeakSetPrototype:Ae,
globalThis:ve,internalBinding:_e,uncurryThis:we}=r,{constants:{ALL_PROPERTIES:Oe,ONLY_ENUMERABLE:Ee,
kPending:Re,kRejected:Le},getOwnNonIndexProperties:Ie,getPromiseDetails:ke,getProxyDetails:je,previewEntries:ze,
getConstructorName:Be,getExternalValue:Te,Proxy:Me}=n(38),{customInspectSymbol:Ne,isError:Fe,join:Ce,
removeColors:De}=n(22),{isStackOverflowError:We}=n(317),{isAsyncFunction:He,isGeneratorFunction:Ue,isAnyArrayBuffer:Ge,
isArrayBuffer:Ve,isArgumentsObject:Ze,isBoxedPrimitive:Ye,isDataView:qe,isExternal:Je,isMap:Ke,isMapIterator:Qe,
isModuleNamespaceObject:Xe,isNativeError:tn,isPromise:en,isSet:nn,isSetIterator:rn,isWeakMap:on,isWeakSet:ln,
isRegExp:sn,isDate:cn,isTypedArray:an,isStringObject:un,isNumberObject:fn,isBooleanObject:pn,isBigIntObject:yn}=n(
124),gn=n(788),{BuiltinModule:hn}=n(986),{validateObject:dn,validateString:mn,kValidateObjectAllowArray:bn}=n(
293),$n,Pn,xn;function Sn(t3){return Pn=Pn||n(613),Pn.pathToFileURL(t3).href}let An=new Mt(f(yt(ve),
t3=>kt(/^[A-Z][a-zA-Z0-9]+$/,t3)!==null)),vn=t3=>t3===void 0&&t3!==void 0,_n=St({showHidden:!1,depth:2,
colors:!1,customInspect:!0,showProxy:!1,maxArrayLength:100,maxStringLength:1e4,breakLength:80,compact:3,
sorted:!1,getters:!1,numericSeparator:!1}),wn=/[\x00-\x1f\x27\x5c\x7f-\x9f]|[\ud800-\udbff](?![\udc00-\udfff])|(?<![\ud800-\udbff])[\udc00-\udfff]/,
On=/[\x00-\x1f\x27\x5c\x7f-\x9f]|[\ud800-\udbff](?![\udc00-\udfff])|(?<![\ud800-\udbff])[\udc00-\udfff]/g,
En=/[\x00-\x1f\x5c\x7f-\x9f]|[\ud800-\udbff](?![\udc00-\udfff])|(?<![\ud800-\udbff])[\udc00-\udfff]/,
Rn=/[\x00-\x1f\x5c\x7f-\x9f]|[\ud800-\udbff](?![\udc00-\udfff])|(?<![\ud800-\udbff])[\udc00-\udfff]/g,
Ln=/^[a-zA-Z_][a-zA-Z_0-9]*$/,In=/^(0|[1-9][0-9]*)$/,kn=/^ {4}at (?:[^/\\(]+ \(|)node:(.+):\d+:\d+\)?$/,
jn=/^(\s+[^(]*?)\s*{/,zn=/(\/\/.*?\n)|(\/\*(.|\n)*?\*\/)/g,Bn=["\\x00","\\x01","\\x02","\\x03","\\x04",
"\\x05","\\x06","\\x07","\\b","\\t","\\n","\\x0B","\\f","\\r","\\x0E","\\x0F","\\x10","\\x11","\\x12",
"\\x13","\\x14","\\x15","\\x16","\\x17","\\x18","\\x19","\\x1A","\\x1B","\\x1C","\\x1D","\\x1E","\\x1\
F","","","","","","","","\\'","","","","","","","","","","","","","","","","","","","","","","","","",
"","","","","","","","","","","","","","","","","","","","","","","","","","","","","\\\\","","","",
"","","","","","","","","","","","","","","","","","","","","","","","","","","","","","","","\\x7F",
"\\x80","\\x81","\\x82","\\x83","\\x84","\\x85","\\x86","\\x87","\\x88","\\x89","\\x8A","\\x8B","\\x8\
C","\\x8D","\\x8E","\\x8F","\\x90","\\x91","\\x92","\\x93","\\x94","\\x95","\\x96","\\x97","\\x98","\
\\x99","\\x9A","\\x9B","\\x9C","\\x9D","\\x9E","\\x9F"],Tn=new Lt("(?:\\u001B\\][\\s\\S]*?(?:\\u0007|\\u00\
1B\\u005C|\\u009C))|[\\u001B\\u009B][[\\]()#;?]*(?:\\d{1,4}(?:[;:]\\d{0,4})*)?[\\dA-PR-TZcf-nq-uy=><~]",
"g"),Mn;function Nn(t3,e3){let n2={budget:{},indentationLvl:0,seen:[],currentDepth:0,stylize:Zn,showHidden:_n.
showHidden,depth:_n.depth,colors:_n.colors,customInspect:_n.customInspect,showProxy:_n.showProxy,maxArrayLength:_n.
maxArrayLength,maxStringLength:_n.maxStringLength,breakLength:_n.breakLength,compact:_n.compact,sorted:_n.
sorted,getters:_n.getters,numericSeparator:_n.numericSeparator};if(arguments.length>1){if(arguments.
length>2&&(arguments[2]!==void 0&&(n2.depth=arguments[2]),arguments.length>3&&arguments[3]!==void 0&&
(n2.colors=arguments[3])),typeof e3=="boolean")n2.showHidden=e3;else if(e3){let t4=mt(e3);for(let r2=0;r2<
t4.length;++r2){let o2=t4[r2];$t(_n,o2)||o2==="stylize"?n2[o2]=e3[o2]:n2.userOptions===void 0&&(n2.userOptions=
e3)}}}return n2.colors&&(n2.stylize=Vn),n2.maxArrayLength===null&&(n2.maxArrayLength=1/0),n2.maxStringLength===
null&&(n2.maxStringLength=1/0),nr(n2,t3,0)}Nn.custom=Ne,ft(Nn,"defaultOptions",{__proto__:null,get:()=>_n,
set:t3=>(dn(t3,"options"),ut(_n,t3))});let Fn=39,Cn=49;function Dn(t3,e3){ft(Nn.colors,e3,{__proto__:null,
get(){return this[t3]},set(e4){this[t3]=e4},configurable:!0,enumerable:!1})}Nn.colors={__proto__:null,
reset:[0,0],bold:[1,22],dim:[2,22],italic:[3,23],underline:[4,24],blink:[5,25],inverse:[7,27],hidden:[
8,28],strikethrough:[9,29],doubleunderline:[21,24],black:[30,Fn],red:[31,Fn],green:[32,Fn],yellow:[33,
Fn],blue:[34,Fn],magenta:[35,Fn],cyan:[36,Fn],white:[37,Fn],bgBlack:[40,Cn],bgRed:[41,Cn],bgGreen:[42,
Cn],bgYellow:[43,Cn],bgBlue:[44,Cn],bgMagenta:[45,Cn],bgCyan:[46,Cn],bgWhite:[47,Cn],framed:[51,54],
overlined:[53,55],gray:[90,Fn],redBright:[91,Fn],greenBright:[92,Fn],yellowBright:[93,Fn],blueBright:[
94,Fn],magentaBright:[95,Fn],cyanBright:[96,Fn],whiteBright:[97,Fn],bgGray:[100,Cn],bgRedBright:[101,
Cn],bgGreenBright:[102,Cn],bgYellowBright:[103,Cn],bgBlueBright:[104,Cn],bgMagentaBright:[105,Cn],bgCyanBright:[
106,Cn],bgWhiteBright:[107,Cn]},Dn("gray","grey"),Dn("gray","blackBright"),Dn("bgGray","bgGrey"),Dn(
"bgGray","bgBlackBright"),Dn("dim","faint"),Dn("strikethrough","crossedout"),Dn("strikethrough","str\
ikeThrough"),Dn("strikethrough","crossedOut"),Dn("hidden","conceal"),Dn("inverse","swapColors"),Dn("\
inverse","swapcolors"),Dn("doubleunderline","doubleUnderline"),Nn.styles=ut({__proto__:null},{special:"\
cyan",number:"yellow",bigint:"yellow",boolean:"yellow",undefined:"grey",null:"bold",string:"green",symbol:"\
green",date:"magenta",regexp:function t3(e3){let n2="",r2=0,o2=0,i2=!1,l2=(t3.colors?.length>0?t3.colors:
Wn).reduce((t4,e4)=>{let n3=Nn.colors[e4];return n3&&t4.push([`\x1B[${n3[0]}m`,`\x1B[${n3[1]}m`]),t4},
[]);function s2(t4,n3,i3=1){let l3="";for(r2++;r2<e3.length&&e3[r2]!==n3;)l3+=e3[r2++];r2<e3.length?
(o2-=i3,c2(t4),a2(l3,1,1),c2(n3),o2+=i3):a2(t4,1,-l3.length)}let c2=t4=>{let e4=o2%l2.length,r3=l2[e4]??
l2[0];return n2+=r3[0]+t4+r3[1],e4};function a2(t4,e4,n3){o2+=e4,c2(t4),o2-=e4,r2+=n3}for(c2("/"),o2++,
r2=1;r2<e3.length;){let t4=e3[r2];if(i2)if(t4==="\\"){let t5="\\";if(r2++,r2<e3.length){t5+=e3[r2++];
let n3=t5[1];if(n3==="u"&&e3[r2]==="{"){s2(`${t5}{`,"}",0);continue}if((n3==="p"||n3==="P")&&e3[r2]===
"{"){s2(`${t5}{`,"}",0);continue}t5[1]==="x"&&(t5+=e3.slice(r2,r2+2),r2+=2)}c2(t5)}else t4==="]"?(o2--,
c2("]"),r2++,i2=!1):t4==="-"&&e3[r2-1]!=="["&&r2+1<e3.length&&e3[r2+1]!=="]"?a2("-",1,1):(c2(t4),r2++);else if(t4===
"[")c2("["),o2++,r2++,i2=!0;else if(t4==="("){if(c2("("),o2++,r2++,r2<e3.length&&e3[r2]==="?"){r2++;
let t5=r2<e3.length?e3[r2]:"";if(t5===":"||t5==="="||t5==="!")a2(`?${t5}`,-1,1);else{let n3=r2+1<e3.
length?e3[r2+1]:"";if(t5!=="<"||n3!=="="&&n3!=="!")if(t5==="<"){r2++;let t6=r2;for(;r2<e3.length&&e3[r2]!==
">";)r2++;let n4=e3.slice(t6,r2);r2<e3.length&&e3[r2]===">"?(o2--,c2("?<"),a2(n4,1,0),c2(">"),o2++,r2++):
(a2("?<",-1,0),c2(n4))}else c2("?");else a2(`?<${n3}`,-1,2)}}}else if(t4===")")o2--,c2(")"),r2++;else if(t4===
"\\"){let t5="\\";if(r2++,r2<e3.length){t5+=e3[r2++];let n3=t5[1];if(r2<e3.length){if(n3==="u"&&e3[r2]===
"{"){s2(`${t5}{`,"}",0);continue}if(n3==="x")t5+=e3.slice(r2,r2+2),r2+=2;else if(n3>="0"&&n3<="9")for(;r2<
e3.length&&e3[r2]>="0"&&e3[r2]<="9";)t5+=e3[r2++];else{if(n3==="k"&&e3[r2]==="<"){s2(`${t5}<`,">");continue}
if((n3==="p"||n3==="P")&&e3[r2]==="{"){s2(`${t5}{`,"}",0);continue}}}}a2(t5,1,0)}else if(t4==="|"||t4===
"+"||t4==="*"||t4==="?"||t4===","||t4==="^"||t4==="$")a2(t4,3,1);else if(t4==="{"){r2++;let t5="";for(;r2<
e3.length&&e3[r2]>="0"&&e3[r2]<="9";)t5+=e3[r2++];if(t5&&(c2("{"),o2++,a2(t5,1,0)),r2<e3.length){if(e3[r2]===
",")t5||(c2("{"),o2++),c2(","),r2++;else if(!t5){o2+=1,c2("{"),o2-=1;continue}}let n3="";for(;r2<e3.
length&&e3[r2]>="0"&&e3[r2]<="9";)n3+=e3[r2++];n3&&a2(n3,1,0),r2<e3.length&&e3[r2]==="}"&&(o2--,c2("\
}"),r2++),r2<e3.length&&e3[r2]==="?"&&a2("?",3,1)}else if(t4===".")a2(t4,2,1);else{if(t4==="/")break;
a2(t4,1,1)}}return a2("/",-1,1),r2<e3.length&&c2(e3.slice(r2)),n2},module:"underline"}),Nn.styles.regexp.
colors=["green","red","yellow","cyan","magenta"];let Wn=Nn.styles.regexp.colors.slice();function Hn(t3,e3){
return e3===-1?`"${t3}"`:e3===-2?`\`${t3}\``:`'${t3}'`}function Un(t3){let e3=Gt(t3);return Bn.length>
e3?Bn[e3]:`\\u${st(e3,16)}`}function Gn(t3){let e3=wn,n2=On,r2=39;if(Yt(t3,"'")&&(Yt(t3,'"')?Yt(t3,"\
`")||Yt(t3,"${")||(r2=-2):r2=-1,r2!==39&&(e3=En,n2=Rn)),t3.length<5e3&&kt(e3,t3)===null)return Hn(t3,
r2);if(t3.length>100)return Hn(t3=jt(n2,t3,Un),r2);let o2="",i2=0;for(let e4=0;e4<t3.length;e4++){let n3=Gt(
t3,e4);if(n3===r2||n3===92||n3<32||n3>126&&n3<160)o2+=i2===e4?Bn[n3]:`${re(t3,i2,e4)}${Bn[n3]}`,i2=e4+
1;else if(n3>=55296&&n3<=57343){if(n3<=56319&&e4+1<t3.length){let n4=Gt(t3,e4+1);if(n4>=56320&&n4<=57343){
e4++;continue}}o2+=`${re(t3,i2,e4)}\\u${st(n3,16)}`,i2=e4+1}}return i2!==t3.length&&(o2+=re(t3,i2)),
Hn(o2,r2)}function Vn(t3,e3){let n2=Nn.styles[e3];if(n2!==void 0){let e4=Nn.colors[n2];if(e4!==void 0)
return`\x1B[${e4[0]}m${t3}\x1B[${e4[1]}m`;if(typeof n2=="function")return n2(t3)}return t3}function Zn(t3){
return t3}function Yn(){return[]}function qn(t3,e3){try{return t3 instanceof e3}catch{return!1}}let Jn=new Tt().
set(u,{name:"Array",constructor:l}).set(c,{name:"ArrayBuffer",constructor:s}).set(F,{name:"Function",
constructor:N}).set(V,{name:"Map",constructor:G}).set(Ct,{name:"Set",constructor:Ft}).set(bt,{name:"\
Object",constructor:at}).set(de,{name:"TypedArray",constructor:he}).set(It,{name:"RegExp",constructor:Lt}).
set(I,{name:"Date",constructor:L}).set(R,{name:"DataView",constructor:E}).set(T,{name:"Error",constructor:B}).
set(i,{name:"AggregateError",constructor:o}).set(Ot,{name:"RangeError",constructor:wt}).set(ge,{name:"\
TypeError",constructor:ye}).set(w,{name:"Boolean",constructor:_}).set(lt,{name:"Number",constructor:et}).
set(Ut,{name:"String",constructor:Ht}).set(_t,{name:"Promise",constructor:vt}).set(xe,{name:"WeakMap",
constructor:Pe}).set(Ae,{name:"WeakSet",constructor:Se});function Kn(t3,e3,n2,r2){let o2,i2=t3;for(;t3||
vn(t3);){let l3=Jn.get(t3);if(l3!==void 0){let{name:s4,constructor:c2}=l3;if(W(c2,i2))return r2!==void 0&&
o2!==t3&&Qn(e3,i2,o2||i2,n2,r2),s4}let s3=pt(t3,"constructor");if(s3!==void 0&&typeof s3.value=="fun\
ction"&&s3.value.name!==""&&qn(i2,s3.value))return r2===void 0||o2===t3&&An.has(s3.value.name)||Qn(e3,
i2,o2||i2,n2,r2),Ht(s3.value.name);t3=ht(t3),o2===void 0&&(o2=t3)}if(o2===null)return null;let l2=Be(
i2);if(n2>e3.depth&&e3.depth!==null)return`${l2} <Complex prototype>`;let s2=Kn(o2,e3,n2+1,r2);return s2===
null?`${l2} <${Nn(o2,{...e3,customInspect:!1,depth:-1})}>`:`${l2} <${s2}>`}function Qn(t3,e3,n2,r2,o2){
let i2,l2,s2=0;do{if(s2!==0||e3===n2){if((n2=ht(n2))===null)return;let t4=pt(n2,"constructor");if(t4!==
void 0&&typeof t4.value=="function"&&An.has(t4.value.name))return}s2===0?l2=new Mt:p(i2,t4=>l2.add(t4)),
i2=Rt(n2),b(t3.seen,e3);for(let c2 of i2){if(c2==="constructor"||$t(e3,c2)||s2!==0&&l2.has(c2))continue;
let i3=pt(n2,c2);if(typeof i3.value=="function")continue;let a2=Er(t3,n2,r2,c2,0,i3,e3);t3.colors?b(
o2,`\x1B[2m${a2}\x1B[22m`):b(o2,a2)}m(t3.seen)}while(++s2!==3)}function Xn(t3,e3,n2,r2=""){if(t3===null)
return e3!==""&&n2!==e3?`[${n2}${r2}: null prototype] [${e3}] `:`[${n2}${r2}: null prototype] `;if(e3!==
""){let n3=Jt(e3,".");return t3===(n3>=1?re(e3,n3+1):e3)?`${e3}${r2} `:`${t3}${r2} [${e3}] `}return`${t3}${r2}\
 `}function tr(t3,e3){let n2,r2=gt(t3);if(e3)n2=yt(t3),r2.length!==0&&$(n2,r2);else{try{n2=mt(t3)}catch(e4){
gn(tn(e4)&&e4.name==="ReferenceError"&&Xe(t3)),n2=yt(t3)}r2.length!==0&&$(n2,f(r2,e4=>Pt(t3,e4)))}return n2}
function er(t3,e3,n2){let r2="";return e3===null&&(r2=Be(t3),r2===n2&&(r2="Object")),Xn(e3,n2,r2)}function nr(t3,e3,o2,i2){
if(typeof e3!="object"&&typeof e3!="function"&&!vn(e3))return pr(t3.stylize,e3,t3);if(e3===null)return t3.
stylize("null","null");let l2=e3,s2=0,c2=je(e3,!!t3.showProxy);if(c2!==void 0){if(t3.showProxy)return c2[0]===
null?t3.stylize("<Revoked Proxy>","special"):(function(t4,e4,n2){if(n2>t4.depth&&t4.depth!==null)return t4.
stylize("Proxy [Array]","special");n2+=1,t4.indentationLvl+=2;let r2=[nr(t4,e4[0],n2),nr(t4,e4[1],n2)];
return t4.indentationLvl-=2,Lr(t4,r2,"",["Proxy [","]"],2,n2)})(t3,c2,o2);do{if(c2===null){let e4=t3.
stylize("<Revoked Proxy>","special");for(let n2=0;n2<s2;n2++)e4=`${t3.stylize("Proxy(","special")}${e4}${t3.
stylize(")","special")}`;return e4}c2=je(e3=c2,!1),s2+=1}while(c2!==void 0)}if(t3.customInspect){let n2=e3[Ne];
if(typeof n2=="function"&&n2!==Nn&&pt(e3,"constructor")?.value?.prototype!==e3){let e4=t3.depth===null?
null:t3.depth-o2,r2=s2!==0||!W(at,l2),i3=D(n2,l2,e4,(function(t4,e5){let n3={stylize:t4.stylize,showHidden:t4.
showHidden,depth:t4.depth,colors:t4.colors,customInspect:t4.customInspect,showProxy:t4.showProxy,maxArrayLength:t4.
maxArrayLength,maxStringLength:t4.maxStringLength,breakLength:t4.breakLength,compact:t4.compact,sorted:t4.
sorted,getters:t4.getters,numericSeparator:t4.numericSeparator,...t4.userOptions};if(e5){At(n3,null);
for(let t5 of mt(n3))typeof n3[t5]!="object"&&typeof n3[t5]!="function"||n3[t5]===null||delete n3[t5];
n3.stylize=At((e6,n4)=>{let r3;try{r3=`${t4.stylize(e6,n4)}`}catch{}return typeof r3!="string"?e6:r3},
null)}return n3})(t3,r2),Nn);if(i3!==l2)return typeof i3!="string"?nr(t3,i3,o2):ne(i3,`
`,`
${te(" ",t3.indentationLvl)}`)}}if(t3.seen.includes(e3)){let n2=1;return t3.circular===void 0?(t3.circular=
new Tt,t3.circular.set(e3,n2)):(n2=t3.circular.get(e3),n2===void 0&&(n2=t3.circular.size+1,t3.circular.
set(e3,n2))),t3.stylize(`[Circular *${n2}]`,"special")}let u2=(function(t4,e4,o3,i3){let l3,s3;t4.showHidden&&
(o3<=t4.depth||t4.depth===null)&&(s3=[]);let c3=Kn(e4,t4,o3,s3);s3!==void 0&&s3.length===0&&(s3=void 0);
let u3="";try{u3=e4[pe]}catch{}(typeof u3!="string"||u3!==""&&(t4.showHidden?$t:Pt)(e4,pe))&&(u3="");
let f2,p2,d2="",m2=Yn,_2=!0,w2=t4.showHidden?Oe:Ee,E2,R2,L2=0;if(ce in e4||c3===null)if(_2=!1,a(e4)){
let t5=c3!=="Array"||u3!==""?Xn(c3,u3,"Array",`(${e4.length})`):"";if(l3=Ie(e4,w2),f2=[`${t5}[`,"]"],
e4.length===0&&l3.length===0&&s3===void 0)return`${f2[0]}]`;L2=2,m2=dr}else if(nn(e4)){let n2=Dt(e4),
r2=Xn(c3,u3,"Set",`(${n2})`);if(l3=tr(e4,t4.showHidden),m2=C(br,null,c3!==null?e4:Wt(e4)),n2===0&&l3.
length===0&&s3===void 0)return`${r2}{}`;f2=[`${r2}{`,"}"]}else if(Ke(e4)){let n2=Y(e4),r2=Xn(c3,u3,"\
Map",`(${n2})`);if(l3=tr(e4,t4.showHidden),m2=C($r,null,c3!==null?e4:Z(e4)),n2===0&&l3.length===0&&s3===
void 0)return`${r2}{}`;f2=[`${r2}{`,"}"]}else if(an(e4)){l3=Ie(e4,w2);let n2=e4,o4="";c3===null&&(o4=
be(e4),n2=new r[o4](e4));let s4=me(e4);if(f2=[`${Xn(c3,u3,o4,`(${s4})`)}[`,"]"],e4.length===0&&l3.length===
0&&!t4.showHidden)return`${f2[0]}]`;m2=C(mr,null,n2,s4),L2=2,t4.showHidden&&(E2=["BYTES_PER_ELEMENT",
"length","byteLength","byteOffset","buffer"],i3=!0)}else Qe(e4)?(l3=tr(e4,t4.showHidden),f2=rr("Map",
u3),m2=C(_r,null,f2)):rn(e4)?(l3=tr(e4,t4.showHidden),f2=rr("Set",u3),m2=C(_r,null,f2)):_2=!0;if(_2){
if(l3=tr(e4,t4.showHidden),f2=["{","}"],typeof e4=="function"){if(d2=(function(t5,e5,n2,r2){let o4=H(
e5);if(ie(o4,"class")&&o4[o4.length-1]==="}"){let t6=re(o4,5,-1),i5=qt(t6,"{");if(i5!==-1&&(!Yt(re(t6,
0,i5),"(")||kt(jn,jt(zn,t6))!==null))return(function(t7,e6,n3){let r3=`class ${$t(t7,"name")&&t7.name||
"(anonymous)"}`;if(e6!=="Function"&&e6!==null&&(r3+=` [${e6}]`),n3!==""&&e6!==n3&&(r3+=` [${n3}]`),e6!==
null){let e7=ht(t7).name;e7&&(r3+=` extends ${e7}`)}else r3+=" extends [null prototype]";return`[${r3}\
]`})(e5,n2,r2)}let i4="Function";Ue(e5)&&(i4=`Generator${i4}`),He(e5)&&(i4=`Async${i4}`);let l4=`[${i4}`;
return n2===null&&(l4+=" (null prototype)"),e5.name===""?l4+=" (anonymous)":l4+=`: ${typeof e5.name==
"string"?e5.name:nr(t5,e5.name)}`,l4+="]",n2!==i4&&n2!==null&&(l4+=` ${n2}`),r2!==""&&n2!==r2&&(l4+=
` [${r2}]`),l4})(t4,e4,c3,u3),l3.length===0&&s3===void 0)return t4.stylize(d2,"special")}else if(c3===
"Object"){if(Ze(e4)?f2[0]="[Arguments] {":u3!==""&&(f2[0]=`${Xn(c3,u3,"Object")}{`),l3.length===0&&s3===
void 0)return`${f2[0]}}`}else if(sn(e4)){d2=Bt(c3!==null?e4:new Lt(e4));let n2=Xn(c3,u3,"RegExp");if(n2!==
"RegExp "&&(d2=`${n2}${d2}`),d2=t4.stylize(d2,"regexp"),l3.length===0&&s3===void 0||o3>t4.depth&&t4.
depth!==null)return d2}else if(cn(e4)){d2=rt(k(e4))?z(e4):j(e4);let n2=Xn(c3,u3,"Date");if(n2!=="Dat\
e "&&(d2=`${n2}${d2}`),l3.length===0&&s3===void 0)return t4.stylize(d2,"date")}else if(Fe(e4)){if(d2=
(function(t5,e5,n2,r2,o4){let i4,l4,s4;try{s4=ir(r2,t5)}catch{return xt(t5)}let c4=!1;try{i4=t5.message}catch{
c4=!0}let u4=!1;try{l4=t5.name}catch{u4=!0}if(!r2.showHidden&&o4.length!==0){let t6=g(o4,"stack");if(t6!==
-1&&S(o4,t6,1),!c4){let t7=g(o4,"message");t7===-1||typeof i4=="string"&&!Yt(s4,i4)||S(o4,t7,1)}if(!u4){
let t7=g(o4,"name");t7===-1||typeof l4=="string"&&!Yt(s4,l4)||S(o4,t7,1)}}l4=l4??"Error",!$t(t5,"cau\
se")||o4.length!==0&&y(o4,"cause")||b(o4,"cause");try{let e6=t5.errors;!a(e6)||!$t(t5,"errors")||o4.
length!==0&&y(o4,"errors")||b(o4,"errors")}catch{}!$t(t5,"error")||o4.length!==0&&y(o4,"error")||b(o4,
"error"),!$t(t5,"suppressed")||o4.length!==0&&y(o4,"suppressed")||b(o4,"suppressed"),s4=(function(t6,e6,n3,r3){
let o5=n3.length;if(typeof n3!="string"&&(t6=ee(t6,`${n3}`,`${n3} [${re(Xn(e6,r3,"Error"),0,-1)}]`)),
e6===null||Zt(n3,"Error")&&ie(t6,n3)&&(t6.length===o5||t6[o5]===":"||t6[o5]===`
`)){let i5="Error";e6===null&&(i5=(kt(/^([A-Z][a-z_ A-Z0-9[\]()-]+)(?::|\n {4}at)/,t6)||kt(/^([a-z_A-Z0-9-]*Error)$/,
t6))?.[1]||"",o5=i5.length,i5=i5||"Error");let l5=re(Xn(e6,r3,i5),0,-1);n3!==l5&&(t6=Yt(l5,n3)?o5===
0?`${l5}: ${t6}`:`${l5}${re(t6,o5)}`:`${l5} [${n3}]${re(t6,o5)}`)}return t6})(s4,e5,l4,n2);let f3=i4&&
qt(s4,i4)||-1;f3!==-1&&(f3+=i4.length);let p3=qt(s4,`
    at`,f3);if(p3===-1)s4=`[${s4}]`;else{let e6=re(s4,0,p3),n3=(function(t6,e7,n4){let r3=oe(n4,`
`),o5;try{({cause:o5}=e7)}catch{}if(o5!=null&&Fe(o5)){let e8=ir(t6,o5),n5=qt(e8,`
    at`);if(n5!==-1){let o6=oe(re(e8,n5+1),`
`),{0:i5,1:l5}=or(r3,o6);if(i5>0){let e9=i5-2,n6=`    ... ${e9} lines matching cause stack trace ...`;
r3.splice(l5+1,e9,t6.stylize(n6,"undefined"))}}}if(r3.length>10){let e8=(function(t7){let e9=[],n5=new Tt;
for(let e10=0;e10<t7.length;e10++){let r4=n5.get(t7[e10]);r4===void 0?n5.set(t7[e10],[e10]):r4[r4.length]=
e10}if(t7.length-n5.size<=3)return e9;for(let r4=0;r4<t7.length-3;r4++){let o6=n5.get(t7[r4]);if(o6.
length===1||o6[o6.length-1]===r4)continue;let i5=o6.indexOf(r4)+1;if(i5===o6.length)continue;let l5,
s5=o6[o6.length-1]-r4;if(s5<3)continue;if(i5+1<o6.length){let t8=0;for(let e10=i5;e10<o6.length;e10++){
let n6=o6[e10]-r4;for(;n6!==0;){let e11=t8%n6;t8!==0&&(l5=l5||new Mt,l5.add(t8)),t8=n6,n6=e11}if(t8===
1)break}s5=t8,l5&&(l5.delete(s5),l5=[...l5])}let c5=s5,a2=0,u5=0;for(let e10=r4+s5;;e10+=s5){let n6=0;
for(let o7=0;o7<s5&&t7[r4+o7]===t7[e10+o7];o7++)n6++;if(n6===s5)u5++;else{if(!l5?.length)break;u5!==
0&&c5*a2<s5*u5&&(c5=s5,a2=u5),s5=l5.pop(),e10=r4,u5=0}}a2!==0&&c5*a2>=s5*u5&&(s5=c5,u5=a2),u5*s5>=3&&
(e9.push(r4+s5,s5,u5),r4+=s5*(u5+1)-1)}return e9})(r3);for(let n5=e8.length-3;n5>=0;n5-=3){let o6=e8[n5],
i5=e8[n5+1],l5=e8[n5+2],s5=`    ... collapsed ${i5*l5} duplicate lines matching above `+(l5>1?`${i5}\
 lines ${l5} times...`:"lines ...");r3.splice(o6,i5*l5,t6.stylize(s5,"undefined"))}}return r3})(r2,t5,
re(s4,p3+1));if(r2.colors){let t6=(function(){let t7;try{t7=process.cwd()}catch{return}return t7})(),
o5;for(let i5 of n3){let n4=kt(kn,i5);if(n4!==null&&hn.exists(n4[1]))e6+=`
${r2.stylize(i5,"undefined")}`;else{if(e6+=`
`,i5=lr(r2,i5),t6!==void 0){let e7=sr(r2,i5,t6);e7===i5&&(o5=o5||Sn(t6),e7=sr(r2,i5,o5)),i5=e7}e6+=i5}}}else
e6+=`
${h(n3,`
`)}`;s4=e6}if(r2.indentationLvl!==0){let t6=te(" ",r2.indentationLvl);s4=ne(s4,`
`,`
${t6}`)}return s4})(e4,c3,u3,t4,l3),l3.length===0&&s3===void 0)return d2}else if(Ge(e4)){let n2=Xn(c3,
u3,Ve(e4)?"ArrayBuffer":"SharedArrayBuffer");if(i3===void 0)m2=hr;else if(l3.length===0&&s3===void 0)
return n2+`{ [byteLength]: ${ur(t4.stylize,e4.byteLength,!1)} }`;f2[0]=`${n2}{`,E2=["byteLength"]}else if(qe(
e4))f2[0]=`${Xn(c3,u3,"DataView")}{`,E2=["byteLength","byteOffset","buffer"];else if(en(e4))f2[0]=`${Xn(
c3,u3,"Promise")}{`,m2=wr;else if(ln(e4))f2[0]=`${Xn(c3,u3,"WeakSet")}{`,m2=t4.showHidden?Ar:Sr;else if(on(
e4))f2[0]=`${Xn(c3,u3,"WeakMap")}{`,m2=t4.showHidden?vr:Sr;else if(Xe(e4))f2[0]=`${Xn(c3,u3,"Module")}\
{`,m2=yr.bind(null,l3);else if(Ye(e4)){if(d2=(function(t5,e5,n2,r2,o4){let i4,l4;fn(t5)?(i4=ct,l4="N\
umber"):un(t5)?(i4=se,l4="String",n2.splice(0,t5.length)):pn(t5)?(i4=O,l4="Boolean"):yn(t5)?(i4=v,l4=
"BigInt"):(i4=ue,l4="Symbol");let s4=`[${l4}`;return l4!==r2&&(s4+=r2===null?" (null prototype)":` (${r2}\
)`),s4+=`: ${pr(Zn,i4(t5),e5)}]`,o4!==""&&o4!==r2&&(s4+=` [${o4}]`),n2.length!==0||e5.stylize===Zn?s4:
e5.stylize(s4,le(l4))})(e4,t4,l3,c3,u3),l3.length===0&&s3===void 0)return d2}else if(!(function(t5){
return Pn=Pn||n(613),typeof t5.href=="string"&&t5 instanceof Pn.URL})(e4)||o3>t4.depth&&t4.depth!==null){
if(l3.length===0&&s3===void 0){if(Je(e4)){let n2=Te(e4).toString(16);return t4.stylize(`[External: ${n2}\
]`,"special")}return`${er(e4,c3,u3)}{}`}f2[0]=`${er(e4,c3,u3)}{`}else if(l3=(function(t5){return xn=
xn||gt(new Pn.URL("http://user:pass@localhost:8080/?foo=bar#baz")),t5.filter(t6=>xn[t6]===-1)})(l3),
d2=e4.href,l3.length===0&&s3===void 0)return d2}if(o3>t4.depth&&t4.depth!==null){let n2=re(er(e4,c3,
u3),0,-1);return c3!==null&&(n2=`[${n2}]`),t4.stylize(n2,"special")}o3+=1,t4.seen.push(e4),t4.currentDepth=
o3;let I2=t4.indentationLvl;try{if(R2=m2(t4,e4,o3),E2!==void 0)for(p2=0;p2<E2.length;p2++){let n2;try{
n2=Or(t4,e4,o3,E2[p2],i3)}catch{n2=Or(t4,{[E2[p2]]:e4.buffer[E2[p2]]},o3,E2[p2],i3)}b(R2,n2)}for(p2=
0;p2<l3.length;p2++)b(R2,Er(t4,e4,o3,l3[p2],L2));s3!==void 0&&$(R2,s3)}catch(n2){if(!We(n2))throw n2;
return(function(t5,e5,n3,r2){return t5.seen.pop(),t5.indentationLvl=r2,t5.stylize(`[${n3}: Inspectio\
n interrupted prematurely. Maximum call stack size exceeded.]`,"special")})(t4,0,re(er(e4,c3,u3),0,-1),
I2)}if(t4.circular!==void 0){let n2=t4.circular.get(e4);if(n2!==void 0){let e5=t4.stylize(`<ref *${n2}\
>`,"special");t4.compact!==!0?d2=d2===""?e5:`${e5} ${d2}`:f2[0]=`${e5} ${f2[0]}`}}if(t4.seen.pop(),t4.
sorted){let e5=t4.sorted===!0?void 0:t4.sorted;if(L2===0)x(R2,e5);else if(l3.length>1){let t5=x(P(R2,
R2.length-l3.length),e5);A(t5,R2,R2.length-l3.length,l3.length),Et(S,null,t5)}}let B2=Lr(t4,R2,d2,f2,
L2,o3,e4),T2=(t4.budget[t4.indentationLvl]||0)+B2.length;return t4.budget[t4.indentationLvl]=T2,T2>2**
27&&(t4.depth=-1),B2})(t3,e3,o2,i2);if(s2!==0)for(let e4=0;e4<s2;e4++)u2=`${t3.stylize("Proxy(","spe\
cial")}${u2}${t3.stylize(")","special")}`;return u2}function rr(t3,e3){return e3!==`${t3} Iterator`&&
(e3!==""&&(e3+="] ["),e3+=`${t3} Iterator`),[`[${e3}] {`,"}"]}function or(t3,e3){for(let n2=0;n2<t3.
length-3;n2++){let r2=g(e3,t3[n2]);if(r2!==-1){let o2=e3.length-r2;if(o2>3){let i2=1,l2=K(t3.length-
n2,o2);for(;l2>i2&&t3[n2+i2]===e3[r2+i2];)i2++;if(i2>3)return[i2,n2]}}}return[0,0]}function ir(t3,e3){
let n2;try{n2=e3.stack}catch{}if(n2){if(typeof n2=="string")return core.stack(e3,n2);t3.seen.push(e3),
t3.indentationLvl+=4;let r2=nr(t3,n2);return t3.indentationLvl-=4,t3.seen.pop(),`${M(e3)}
    ${r2}`}return M(e3)}function lr(t3,e3){let n2="",r2=0,o2=0;for(;;){let i2=qt(e3,"node_modules",o2);
if(i2===-1)break;let l2=e3[i2-1],s2=e3[i2+12];if(s2!=="/"&&s2!=="\\"||l2!=="/"&&l2!=="\\"){o2=i2+1;continue}
let c2=i2+13;n2+=re(e3,r2,c2);let a2=qt(e3,l2,c2);a2===-1?a2=e3.length:e3[c2]==="@"&&(a2=qt(e3,l2,a2+
1),a2===-1&&(a2=e3.length));let u2=re(e3,c2,a2);n2+=t3.stylize(u2,"module"),r2=a2,o2=a2}return r2!==
0&&(e3=n2+re(e3,r2)),e3}function sr(t3,e3,n2){let r2=qt(e3,n2),o2="",i2=n2.length;if(r2!==-1){re(e3,
r2-7,r2)==="file://"&&(i2+=7,r2-=7);let n3=e3[r2-1]==="("?r2-1:r2,l2=n3!==r2&&Zt(e3,")")?-1:e3.length,
s2=r2+i2+1,c2=re(e3,n3,s2);o2+=re(e3,0,n3),o2+=t3.stylize(c2,"undefined"),o2+=re(e3,s2,l2),l2===-1&&
(o2+=t3.stylize(")","undefined"))}else o2+=e3;return o2}function cr(t3){let e3="",n2=t3.length;gn(n2!==
0);let r2=t3[0]==="-"?1:0;for(;n2>=r2+4;n2-=3)e3=`_${re(t3,n2-3,n2)}${e3}`;return n2===t3.length?t3:
`${re(t3,0,n2)}${e3}`}let ar=t3=>`... ${t3} more item${t3>1?"s":""}`;function ur(t3,e3,n2){if(dt(e3,
-0))return t3("-0","number");if(!n2)return t3(`${e3}`,"number");let r2=Ht(e3);if(tt(e3)===e3)return!nt(
e3)||Yt(r2,"e")?t3(r2,"number"):t3(cr(r2),"number");if(rt(e3)||Yt(r2,"e"))return t3(r2,"number");let o2=qt(
r2,"."),i2=re(r2,0,o2),l2=re(r2,o2+1);return t3(`${cr(i2)}.${(function(t4){let e4="",n3=0;for(;n3<t4.
length-3;n3+=3)e4+=`${re(t4,n3,n3+3)}_`;return n3===0?t4:`${e4}${re(t4,n3)}`})(l2)}`,"number")}function fr(t3,e3,n2){
let r2=Ht(e3);return t3(n2?`${cr(r2)}n`:`${r2}n`,"bigint")}function pr(t3,e3,n2){if(typeof e3=="stri\
ng"){let r2="";if(e3.length>n2.maxStringLength){let t4=e3.length-n2.maxStringLength;e3=re(e3,0,n2.maxStringLength),
r2=`... ${t4} more character${t4>1?"s":""}`}return n2.compact!==!0&&e3.length>16&&e3.length>n2.breakLength-
n2.indentationLvl-4?h(d(zt(/(?<=\n)/,e3),e4=>t3(Gn(e4),"string")),` +
${te(" ",n2.indentationLvl+2)}`)+r2:t3(Gn(e3),"string")+r2}return typeof e3=="number"?ur(t3,e3,n2.numericSeparator):
typeof e3=="bigint"?fr(t3,e3,n2.numericSeparator):typeof e3=="boolean"?t3(`${e3}`,"boolean"):e3===void 0?
t3("undefined","undefined"):t3(ae(e3),"symbol")}function yr(t3,e3,n2,r2){let o2=new l(t3.length);for(let i2=0;i2<
t3.length;i2++)try{o2[i2]=Er(e3,n2,r2,t3[i2],0)}catch(n3){gn(tn(n3)&&n3.name==="ReferenceError");let l2={
[t3[i2]]:""};o2[i2]=Er(e3,l2,r2,t3[i2],0);let s2=Jt(o2[i2]," ");o2[i2]=re(o2[i2],0,s2+1)+e3.stylize(
"<uninitialized>","special")}return t3.length=0,o2}function gr(t3,e3,n2,r2,o2,i2){let l2=mt(e3),s2=i2;
for(;i2<l2.length&&o2.length<r2;i2++){let c3=l2[i2],a2=+c3;if(a2>4294967294)break;if(`${s2}`!==c3){if(kt(
In,c3)===null)break;let e4=a2-s2,n3=`<${e4} empty item${e4>1?"s":""}>`;if(b(o2,t3.stylize(n3,"undefi\
ned")),s2=a2,o2.length===r2)break}b(o2,Er(t3,e3,n2,c3,1)),s2++}let c2=e3.length-s2;if(o2.length!==r2){
if(c2>0){let e4=`<${c2} empty item${c2>1?"s":""}>`;b(o2,t3.stylize(e4,"undefined"))}}else c2>0&&b(o2,
ar(c2));return o2}function hr(t3,e3){let r2;try{r2=new $e(e3)}catch{return[t3.stylize("(detached)","\
special")]}$n===void 0&&($n=we(n(308).h.prototype.hexSlice));let o2=$n(r2,0,K(t3.maxArrayLength,r2.length)),
i2="",l2=0;for(;l2<o2.length-2;l2+=2)i2+=`${o2[l2]}${o2[l2+1]} `;o2.length>0&&(i2+=`${o2[l2]}${o2[l2+
1]}`);let s2=r2.length-t3.maxArrayLength;return s2>0&&(i2+=` ... ${s2} more byte${s2>1?"s":""}`),[`${t3.
stylize("[Uint8Contents]","special")}: <${i2}>`]}function dr(t3,e3,n2){let r2=e3.length,o2=K(J(0,t3.
maxArrayLength),r2),i2=r2-o2,l2=[];for(let r3=0;r3<o2;r3++){let i3=pt(e3,r3);if(i3===void 0)return gr(
t3,e3,n2,o2,l2,r3);b(l2,Er(t3,e3,n2,r3,1,i3))}return i2>0&&b(l2,ar(i2)),l2}function mr(t3,e3,n2){let r2=K(
J(0,n2.maxArrayLength),e3),o2=t3.length-r2,i2=new l(r2),s2=t3.length>0&&typeof t3[0]=="number"?ur:fr;
for(let e4=0;e4<r2;++e4)i2[e4]=s2(n2.stylize,t3[e4],n2.numericSeparator);return o2>0&&(i2[r2]=ar(o2)),
i2}function br(t3,e3,n2,r2){let o2=t3.size,i2=K(J(0,e3.maxArrayLength),o2),l2=o2-i2,s2=[];e3.indentationLvl+=
2;let c2=0;for(let n3 of t3){if(c2>=i2)break;b(s2,nr(e3,n3,r2)),c2++}return l2>0&&b(s2,ar(l2)),e3.indentationLvl-=
2,s2}function $r(t3,e3,n2,r2){let o2=t3.size,i2=K(J(0,e3.maxArrayLength),o2),l2=o2-i2,s2=[];e3.indentationLvl+=
2;let c2=0;for(let{0:n3,1:o3}of t3){if(c2>=i2)break;b(s2,`${nr(e3,n3,r2)} => ${nr(e3,o3,r2)}`),c2++}
return l2>0&&b(s2,ar(l2)),e3.indentationLvl-=2,s2}function Pr(t3,e3,n2,r2){let o2=J(t3.maxArrayLength,
0),i2=K(o2,n2.length),s2=new l(i2);t3.indentationLvl+=2;for(let r3=0;r3<i2;r3++)s2[r3]=nr(t3,n2[r3],
e3);t3.indentationLvl-=2,r2!==0||t3.sorted||x(s2);let c2=n2.length-i2;return c2>0&&b(s2,ar(c2)),s2}function xr(t3,e3,n2,r2){
let o2=J(t3.maxArrayLength,0),i2=n2.length/2,s2=i2-o2,c2=K(o2,i2),a2=new l(c2),u2=0;if(t3.indentationLvl+=
2,r2===0){for(;u2<c2;u2++){let r3=2*u2;a2[u2]=`${nr(t3,n2[r3],e3)} => ${nr(t3,n2[r3+1],e3)}`}t3.sorted||
x(a2)}else for(;u2<c2;u2++){let r3=2*u2,o3=[nr(t3,n2[r3],e3),nr(t3,n2[r3+1],e3)];a2[u2]=Lr(t3,o3,"",
["[","]"],2,e3)}return t3.indentationLvl-=2,s2>0&&b(a2,ar(s2)),a2}function Sr(t3){return[t3.stylize(
"<items unknown>","special")]}function Ar(t3,e3,n2){return Pr(t3,n2,ze(e3),0)}function vr(t3,e3,n2){
return xr(t3,n2,ze(e3),0)}function _r(t3,e3,n2,r2){let{0:o2,1:i2}=ze(n2,!0);return i2?(t3[0]=jt(/ Iterator] {$/,
t3[0]," Entries] {"),xr(e3,r2,o2,2)):Pr(e3,r2,o2,1)}function wr(t3,e3,n2){let r2,{0:o2,1:i2}=ke(e3);
if(o2===Re)r2=[t3.stylize("<pending>","special")];else{t3.indentationLvl+=2;let e4=nr(t3,i2,n2);t3.indentationLvl-=
2,r2=[o2===Le?`${t3.stylize("<rejected>","special")} ${e4}`:e4]}return r2}function Or(t3,e3,n2,r2,o2){
let i2=e3[r2];t3.indentationLvl+=2;let l2=nr(t3,i2,n2,o2);return t3.indentationLvl-=2,`${t3.stylize(
`[${r2}]`,"string")}: ${l2}`}function Er(t3,e3,n2,r2,o2,i2,l2=e3){let s2,c2,a2=" ";if((i2=i2||pt(e3,
r2)).value!==void 0){let e4=t3.compact!==!0||o2!==0?2:3;t3.indentationLvl+=e4,c2=nr(t3,i2.value,n2),
e4===3&&t3.breakLength<Mn(c2,t3.colors)&&(a2=`
${te(" ",t3.indentationLvl)}`),t3.indentationLvl-=e4}else if(i2.get!==void 0){let e4=i2.set!==void 0?
"Getter/Setter":"Getter",r3=t3.stylize,o3="special";if(t3.getters&&(t3.getters===!0||t3.getters==="g\
et"&&i2.set===void 0||t3.getters==="set"&&i2.set!==void 0)){t3.indentationLvl+=2;try{let s3=D(i2.get,
l2);if(s3===null)c2=`${r3(`[${e4}:`,o3)} ${r3("null","null")}${r3("]",o3)}`;else if(typeof s3=="obje\
ct"||typeof s3=="function")c2=`${r3(`[${e4}]`,o3)} ${nr(t3,s3,n2)}`;else{let n3=pr(r3,s3,t3);c2=`${r3(
`[${e4}:`,o3)} ${n3}${r3("]",o3)}`}}catch(i3){let l3=`<Inspection threw (${nr(t3,i3,n2)})>`;c2=`${r3(
`[${e4}:`,o3)} ${l3}${r3("]",o3)}`}t3.indentationLvl-=2}else c2=t3.stylize(`[${e4}]`,o3)}else c2=i2.
set!==void 0?t3.stylize("[Setter]","special"):t3.stylize("undefined","undefined");if(o2===1)return c2;
if(typeof r2=="symbol"){let e4=jt(On,ae(r2),Un);s2=t3.stylize(e4,"symbol")}else s2=kt(Ln,r2)!==null?
r2==="__proto__"?"['__proto__']":t3.stylize(r2,"name"):t3.stylize(Gn(r2),"string");return i2.enumerable===
!1&&(s2=`[${s2}]`),`${s2}:${a2}${c2}`}function Rr(t3,e3,n2,r2){if(t3.breakLength===1/0){if(r2!==""&&
Yt(r2,`
`))return!1;for(let t4=0;t4<e3.length;t4++)if(typeof e3[t4]=="string"&&Yt(e3[t4],`
`))return!1;return!0}let o2=e3.length+n2;if(o2+e3.length>t3.breakLength)return!1;for(let n3=0;n3<e3.
length;n3++)if(t3.colors?o2+=De(e3[n3]).length:o2+=e3[n3].length,o2>t3.breakLength)return!1;return r2===
""||!Yt(r2,`
`)}function Lr(t3,e3,n2,r2,o2,i2,s2){if(t3.compact!==!0){if(typeof t3.compact=="number"&&t3.compact>=
1){let c4=e3.length;if(o2===2&&c4>6&&(e3=(function(t4,e4,n3){let r3=0,o3=0,i3=0,s3=e4.length;t4.maxArrayLength<
e4.length&&s3--;let c5=new l(s3);for(;i3<s3;i3++){let n4=Mn(e4[i3],t4.colors);c5[i3]=n4,r3+=n4+2,o3<
n4&&(o3=n4)}let a3=o3+2;if(3*a3+t4.indentationLvl<t4.breakLength&&(r3/a3>5||o3<=6)){let i4=X(a3-r3/e4.
length),l2=J(a3-3-i4,1),u2=K(Q(X(2.5*l2*s3)/l2),q((t4.breakLength-t4.indentationLvl)/a3),4*t4.compact,
15);if(u2<=1)return e4;let f2=[],p2=[];for(let t5=0;t5<u2;t5++){let n4=0;for(let r4=t5;r4<e4.length;r4+=
u2)c5[r4]>n4&&(n4=c5[r4]);n4+=2,p2[t5]=n4}let y2=Xt;if(n3!==void 0){for(let t5=0;t5<e4.length;t5++)if(typeof n3[t5]!=
"number"&&typeof n3[t5]!="bigint"){y2=Qt;break}}for(let t5=0;t5<s3;t5+=u2){let n4=K(t5+u2,s3),r4="",
o5=t5;for(;o5<n4-1;o5++){let n5=p2[o5-t5]+e4[o5].length-c5[o5];r4+=y2(`${e4[o5]}, `,n5," ")}if(y2===
Xt){let n5=p2[o5-t5]+e4[o5].length-c5[o5]-2;r4+=Xt(e4[o5],n5," ")}else r4+=e4[o5];b(f2,r4)}t4.maxArrayLength<
e4.length&&b(f2,e4[s3]),e4=f2}return e4})(t3,e3,s2)),t3.currentDepth-i2<t3.compact&&c4===e3.length&&
Rr(t3,e3,e3.length+t3.indentationLvl+r2[0].length+n2.length+10,n2)){let t4=Ce(e3,", ");if(!Yt(t4,`
`))return`${n2?`${n2} `:""}${r2[0]} ${t4} ${r2[1]}`}}let c3=`
${te(" ",t3.indentationLvl)}`;return`${n2?`${n2} `:""}${r2[0]}${c3}  ${Ce(e3,`,${c3}  `)}${c3}${r2[1]}`}
if(Rr(t3,e3,0,n2))return`${r2[0]}${n2?` ${n2}`:""} ${Ce(e3,", ")} `+r2[1];let c2=te(" ",t3.indentationLvl),
a2=n2===""&&r2[0].length===1?" ":`${n2?` ${n2}`:""}
${c2}  `;return`${r2[0]}${a2}${Ce(e3,`,
${c2}  `)} ${r2[1]}`}function Ir(t3){let e3=je(t3,!1);if(e3!==void 0)return e3===null||Ir(e3);let n2=$t,
r2=$t;if(typeof t3.toString!="function"){if(typeof t3[fe]!="function")return!0;if($t(t3,fe))return!1;
n2=kr}else{if($t(t3,"toString"))return!1;if(typeof t3[fe]!="function")r2=kr;else if($t(t3,fe))return!1}
let o2=t3;do o2=ht(o2);while(!n2(o2,"toString")&&!r2(o2,fe));let i2=pt(o2,"constructor");return i2!==
void 0&&typeof i2.value=="function"&&An.has(i2.value.name)}function kr(){return!1}let jr=t3=>oe(t3.message,
`
`,1)[0],zr;function Br(t3){try{return U(t3)}catch(t4){if(!zr)try{let t5={};t5.a=t5,U(t5)}catch(t5){zr=
jr(t5)}if(t4.name==="TypeError"&&jr(t4)===zr)return"[Circular]";throw t4}}function Tr(t3,e3){return ur(
Zn,t3,e3?.numericSeparator??_n.numericSeparator)}function Mr(t3,e3){return fr(Zn,t3,e3?.numericSeparator??
_n.numericSeparator)}function Nr(t3,e3){let n2=e3[0],r2=0,o2="",i2="";if(typeof n2=="string"){if(e3.
length===1)return n2;let l2,s2=0;for(let i3=0;i3<n2.length-1;i3++)if(Gt(n2,i3)===37){let c2=Gt(n2,++i3);
if(r2+1!==e3.length){switch(c2){case 115:{let n3=e3[++r2];l2=typeof n3=="number"?Tr(n3,t3):typeof n3==
"bigint"?Mr(n3,t3):typeof n3=="object"&&n3!==null&&Ir(n3)?Nn(n3,{...t3,compact:3,colors:!1,depth:0}):
Ht(n3);break}case 106:l2=Br(e3[++r2]);break;case 100:{let n3=e3[++r2];l2=typeof n3=="bigint"?Mr(n3,t3):
typeof n3=="symbol"?"NaN":Tr(et(n3),t3);break}case 79:l2=Nn(e3[++r2],t3);break;case 111:l2=Nn(e3[++r2],
{...t3,showHidden:!0,showProxy:!0,depth:4});break;case 105:{let n3=e3[++r2];l2=typeof n3=="bigint"?Mr(
n3,t3):typeof n3=="symbol"?"NaN":Tr(it(n3),t3);break}case 102:{let n3=e3[++r2];l2=typeof n3=="symbol"?
"NaN":Tr(ot(n3),t3);break}case 99:r2+=1,l2="";break;case 37:o2+=re(n2,s2,i3),s2=i3+1;continue;default:
continue}s2!==i3-1&&(o2+=re(n2,s2,i3-1)),o2+=l2,s2=i3+1}else c2===37&&(o2+=re(n2,s2,i3),s2=i3+1)}s2!==
0&&(r2++,i2=" ",s2<n2.length&&(o2+=re(n2,s2)))}for(;r2<e3.length;){let n3=e3[r2];o2+=i2,o2+=typeof n3!=
"string"?Nn(n3,t3):n3,i2=" ",r2++}return o2}function Fr(t3){return t3<=31||t3>=127&&t3<=159||t3>=768&&
t3<=879||t3>=8203&&t3<=8207||t3>=8400&&t3<=8447||t3>=65024&&t3<=65039||t3>=65056&&t3<=65071||t3>=917760&&
t3<=917999}if(_e("config").hasIntl)gn(!1);else{Mn=function(e3,n2=!0){let r2=0;n2&&(e3=Cr(e3)),e3=Kt(
e3,"NFC");for(let n3 of new Nt(e3)){let e4=Vt(n3,0);t3(e4)?r2+=2:Fr(e4)||r2++}return r2};let t3=t4=>t4>=
4352&&(t4<=4447||t4===9001||t4===9002||t4>=11904&&t4<=12871&&t4!==12351||t4>=12880&&t4<=19903||t4>=19968&&
t4<=42182||t4>=43360&&t4<=43388||t4>=44032&&t4<=55203||t4>=63744&&t4<=64255||t4>=65040&&t4<=65049||t4>=
65072&&t4<=65131||t4>=65281&&t4<=65376||t4>=65504&&t4<=65510||t4>=110592&&t4<=110593||t4>=127488&&t4<=
127569||t4>=127744&&t4<=128591||t4>=131072&&t4<=262141)}function Cr(t3){return mn(t3,"str"),qt(t3,"\x1B")===
-1&&qt(t3,"")===-1?t3:jt(Tn,t3,"")}let Dr={34:"&quot;",38:"&amp;",39:"&apos;",60:"&lt;",62:"&gt;",
160:"&nbsp;"};function Wr(t3){return t3.replace(/[\u0000-\u002F\u003A-\u0040\u005B-\u0060\u007B-\u00FF]/g,
t4=>{let e3=Ht(t4.charCodeAt(0));return Dr[e3]||"&#"+e3+";"})}t2.exports={identicalSequenceRange:or,
inspect:Nn,inspectDefaultOptions:_n,format:function(...t3){return Nr(void 0,t3)},formatWithOptions:function(t3,...e3){
return dn(t3,"inspectOptions",bn),Nr(t3,e3)},getStringWidth:Mn,stripVTControlCharacters:Cr,isZeroWidthCodePoint:Fr,
stylizeWithColor:Vn,stylizeWithHTML(t3,e3){let n2=Nn.styles[e3];return n2!==void 0?`<span style="col\
or:${n2};">${Wr(t3)}</span>`:Wr(t3)},Proxy:Me}},788(t2,e2,n){let r;function o(){return r=r??n(317).codes.
ERR_INTERNAL_ASSERTION}function i(t3,e3){if(!t3)throw new(o())(e3)}i.fail=function(t3){throw new(o())(
t3)},t2.exports=i},986(t2){let e2=["_http_agent","_http_client","_http_common","_http_incoming","_ht\
tp_outgoing","_http_server","_stream_duplex","_stream_passthrough","_stream_readable","_stream_trans\
form","_stream_wrap","_stream_writable","_tls_common","_tls_wrap","assert","assert/strict","async_ho\
oks","buffer","child_process","cluster","console","constants","crypto","dgram","diagnostics_channel",
"dns","dns/promises","domain","events","fs","fs/promises","http","http2","https","inspector","module",
"Module","net","os","path","path/posix","path/win32","perf_hooks","process","punycode","querystring",
"readline","readline/promises","repl","stream","stream/consumers","stream/promises","stream/web","st\
ring_decoder","sys","timers","timers/promises","tls","trace_events","tty","url","util","util/types",
"v8","vm","wasi","worker_threads","zlib"];t2.exports.BuiltinModule={exists:t3=>t3!=="internal/module\
s/cjs/foo"&&(t3.startsWith("internal/")||e2.indexOf(t3)!==-1)}},737(t2){t2.exports={CHAR_DOT:46,CHAR_FORWARD_SLASH:47}},
317(t2,e2,n){let r=n(80),{ArrayIsArray:o,ArrayPrototypeIncludes:i,ArrayPrototypeIndexOf:l,ArrayPrototypeJoin:s,
ArrayPrototypePush:c,ArrayPrototypeSlice:a,ArrayPrototypeSplice:u,Error:f,ErrorCaptureStackTrace:p,JSONStringify:y,
ObjectDefineProperty:g,ReflectApply:h,RegExpPrototypeExec:d,SafeMap:m,SafeWeakMap:b,String:$,StringPrototypeEndsWith:P,
StringPrototypeIncludes:x,StringPrototypeIndexOf:S,StringPrototypeSlice:A,StringPrototypeToLowerCase:v,
Symbol:_,TypeError:w}=r,O=(_("kIsNodeError"),new m),E={},R=/^[A-Z][a-zA-Z0-9]*$/,L=["string","functi\
on","number","object","Function","Object","boolean","bigint","symbol"],I=(new b,n(788)),k,j,z=null;function B(t3,e3,n2){
O.set(t3,e3);let r2=(o2=n2,i2=t3,class extends o2{code=i2;constructor(...t4){super(),g(this,"message",
{__proto__:null,value:T(i2,t4,this),enumerable:!1,writable:!0,configurable:!0})}toString(){return`${this.
name} [${i2}]: ${this.message}`}});var o2,i2;E[t3]=r2}function T(t3,e3,n2){let r2=O.get(t3);if(typeof r2==
"function")return I(r2.length<=e3.length,`Code: ${t3}; The provided arguments length (${e3.length}) \
does not match the required ones (${r2.length}).`),h(r2,n2,e3)}function M(t3,e3="and"){switch(t3.length){case 0:
return"";case 1:return`${t3[0]}`;case 2:return`${t3[0]} ${e3} ${t3[1]}`;case 3:return`${t3[0]}, ${t3[1]}\
, ${e3} ${t3[2]}`;default:return`${s(a(t3,0,-1),", ")}, ${e3} ${t3[t3.length-1]}`}}_("kEnhanceStackB\
eforeInspector"),t2.exports={codes:E,hideStackFrames:function(t3){function e3(...n2){try{return h(t3,
this,n2)}catch(t4){throw f.stackTraceLimit&&p(t4,e3),t4}}return e3.withoutStackTrace=t3,e3},isStackOverflowError:function(t3){
if(j===void 0)try{let e3=function(){e3()};e3()}catch(t4){j=t4.message,k=t4.name}return t3&&t3.name===
k&&t3.message===j}},B("ERR_INTERNAL_ASSERTION",t3=>{let e3=`This is caused by either a bug in Node.j\
s or incorrect usage of Node.js internals.
Please open an issue with this stack trace at https://github.com/nodejs/node/issues
`;return t3===void 0?e3:`${t3}
${e3}`},f),B("ERR_INVALID_ARG_TYPE",(t3,e3,r2)=>{I(typeof t3=="string","'name' must be a string"),o(
e3)||(e3=[e3]);let s2="The ";P(t3," argument")?s2+=`${t3} `:s2+=`"${t3}" ${x(t3,".")?"property":"arg\
ument"} `,s2+="must be ";let a2=[],f2=[],p2=[];for(let t4 of e3)I(typeof t4=="string","All expected \
entries have to be of type string"),i(L,t4)?c(a2,v(t4)):d(R,t4)!==null?c(f2,t4):(I(t4!=="object",'Th\
e value "object" should be written as "Object"'),c(p2,t4));if(f2.length>0){let t4=l(a2,"object");t4!==
-1&&(u(a2,t4,1),c(f2,"Object"))}return a2.length>0&&(s2+=`${a2.length>1?"one of type":"of type"} ${M(
a2,"or")}`,(f2.length>0||p2.length>0)&&(s2+=" or ")),f2.length>0&&(s2+=`an instance of ${M(f2,"or")}`,
p2.length>0&&(s2+=" or ")),p2.length>0&&(p2.length>1?s2+=`one of ${M(p2,"or")}`:(v(p2[0])!==p2[0]&&(s2+=
"an "),s2+=`${p2[0]}`)),s2+=`. Received ${(function(t4){if(t4===null)return"null";if(t4===void 0)return"\
undefined";switch(typeof t4){case"bigint":return`type bigint (${t4}n)`;case"number":return t4===0?1/
t4==-1/0?"type number (-0)":"type number (0)":t4!=t4?"type number (NaN)":t4===1/0?"type number (Infi\
nity)":t4===-1/0?"type number (-Infinity)":`type number (${t4})`;case"boolean":return t4?"type boole\
an (true)":"type boolean (false)";case"symbol":return`type symbol (${$(t4)})`;case"function":return`\
function ${t4.name}`;case"object":return t4.constructor&&"name"in t4.constructor?`an instance of ${t4.
constructor.name}`:`${(z=z||n(160),z).inspect(t4,{depth:-1})}`;case"string":return t4.length>28&&(t4=
`${A(t4,0,25)}...`),S(t4,"'")===-1?`type string ('${t4}')`:`type string (${y(t4)})`}})(r2)}`,s2},w)},
613(t2,e2,n){let{StringPrototypeCharCodeAt:r,StringPrototypeIncludes:o,StringPrototypeReplace:i}=n(80),
l=n(533),{CHAR_FORWARD_SLASH:s}=n(737),c=n(589),a=/%/g,u=/\\/g,f=/\n/g,p=/\r/g,y=/\t/g;t2.exports={pathToFileURL:function(t3){
let e3=new l("file://"),n2=c.resolve(t3);return r(t3,t3.length-1)===s&&n2[n2.length-1]!==c.sep&&(n2+=
"/"),e3.pathname=(function(t4){return o(t4,"%")&&(t4=i(t4,a,"%25")),o(t4,"\\")&&(t4=i(t4,u,"%5C")),o(
t4,`
`)&&(t4=i(t4,f,"%0A")),o(t4,"\r")&&(t4=i(t4,p,"%0D")),o(t4,"	")&&(t4=i(t4,y,"%09")),t4})(n2),e3},URL:l}},
22(t2,e2,n){let r=n(80),{ArrayPrototypeJoin:o,Error:i,ErrorIsError:l,FunctionPrototypeSymbolHasInstance:s,
StringPrototypeReplace:c,SymbolFor:a}=r,u=/\u001b\[\d\d?m/g;t2.exports={customInspectSymbol:a("nodej\
s.util.inspect.custom"),isError:t3=>l?.(t3)||s(i,t3),join:o,removeColors:t3=>c(t3,u,"")}},124(t2,e2,n){
let r=n(80),{ArrayIsArray:o,BigInt:i,Boolean:l,DatePrototype:s,Error:c,FunctionPrototype:a,MapPrototypeHas:u,
Number:f,ObjectDefineProperty:p,ObjectGetOwnPropertyDescriptor:y,ObjectGetPrototypeOf:g,ObjectIsFrozen:h,
ObjectPrototype:d,SetPrototypeHas:m,String:b,Symbol:$,SymbolToStringTag:P,globalThis:x}=r,{getConstructorName:S}=n(
38);function A(t3,...e3){for(let n2 of e3){let e4=x[n2];if(e4&&t3 instanceof e4)return!0}for(;t3;){if(typeof t3!=
"object")return!1;if(e3.indexOf(S(t3))>=0)return!0;t3=g(t3)}return!1}function v(t3){return e3=>{if(!A(
e3,t3.name))return!1;try{t3.prototype.valueOf.call(e3)}catch{return!1}return!0}}typeof x!="object"&&
(p(d,"__magic__",{get:function(){return this},configurable:!0}),__magic__.globalThis=__magic__,delete d.
__magic__);let _=v(b),w=v(f),O=v(l),E=v(i),R=v($);t2.exports={isAsyncFunction:t3=>typeof t3=="functi\
on"&&a.toString.call(t3).startsWith("async"),isGeneratorFunction:t3=>typeof t3=="function"&&a.toString.
call(t3).match(/^(async\s+)?function *\*/),isAnyArrayBuffer:t3=>A(t3,"ArrayBuffer","SharedArrayBuffe\
r"),isArrayBuffer:t3=>A(t3,"ArrayBuffer"),isArgumentsObject(t3){if(t3!==null&&typeof t3=="object"&&!o(
t3)&&typeof t3.length=="number"&&t3.length===(0|t3.length)&&t3.length>=0){let e3=y(t3,"callee");return e3&&
!e3.enumerable}return!1},isBoxedPrimitive:t3=>w(t3)||_(t3)||O(t3)||E(t3)||R(t3),isDataView:t3=>A(t3,
"DataView"),isExternal:t3=>typeof t3=="object"&&h(t3)&&g(t3)==null,isMap(t3){if(!A(t3,"Map"))return!1;
try{u(t3)}catch{return!1}return!0},isMapIterator:t3=>d.toString.call(g(t3))==="[object Map Iterator]",
isModuleNamespaceObject(t3){try{return t3&&typeof t3=="object"&&t3[P]==="Module"}catch{return!1}},isNativeError:t3=>t3 instanceof
c&&A(t3,"Error","EvalError","RangeError","ReferenceError","SyntaxError","TypeError","URIError","Aggr\
egateError"),isPromise:t3=>A(t3,"Promise"),isSet(t3){if(!A(t3,"Set"))return!1;try{m(t3)}catch{return!1}
return!0},isSetIterator:t3=>d.toString.call(g(t3))==="[object Set Iterator]",isWeakMap:t3=>A(t3,"Wea\
kMap"),isWeakSet:t3=>A(t3,"WeakSet"),isRegExp:t3=>A(t3,"RegExp"),isDate(t3){if(A(t3,"Date"))try{return s.
getTime.call(t3),!0}catch{}return!1},isTypedArray:t3=>A(t3,"Int8Array","Uint8Array","Uint8ClampedArr\
ay","Int16Array","Uint16Array","Int32Array","Uint32Array","Float32Array","Float64Array","BigInt64Arr\
ay","BigUint64Array"),isStringObject:_,isNumberObject:w,isBooleanObject:O,isBigIntObject:E}},293(t2,e2,n){
let{ArrayIsArray:r}=n(80),{hideStackFrames:o,codes:{ERR_INVALID_ARG_TYPE:i}}=n(317),l=o((t3,e3,n2=0)=>{
if(n2===0){if(t3===null||r(t3))throw new i(e3,"Object",t3);if(typeof t3!="object")throw new i(e3,"Ob\
ject",t3)}else{if(!(1&n2)&&t3===null)throw new i(e3,"Object",t3);if(!(2&n2)&&r(t3))throw new i(e3,"O\
bject",t3);let o2=typeof t3;if(!(o2==="object"||4&n2&&o2==="function"))throw new i(e3,"Object",t3)}});
t2.exports={kValidateObjectAllowArray:2,validateObject:l,validateString:function(t3,e3){if(typeof t3!=
"string")throw new i(e3,"string",t3)}}},589(t2,e2,n){let{StringPrototypeCharCodeAt:r,StringPrototypeLastIndexOf:o,
StringPrototypeSlice:i}=n(80),{CHAR_DOT:l,CHAR_FORWARD_SLASH:s}=n(737),{validateString:c}=n(293);function a(t3){
return t3===s}function u(t3,e3,n2,c2){let a2="",u2=0,f=-1,p=0,y=0;for(let g=0;g<=t3.length;++g){if(g<
t3.length)y=r(t3,g);else{if(c2(y))break;y=s}if(c2(y)){if(!(f===g-1||p===1))if(p===2){if(a2.length<2||
u2!==2||r(a2,a2.length-1)!==l||r(a2,a2.length-2)!==l){if(a2.length>2){let t4=o(a2,n2);t4===-1?(a2="",
u2=0):(a2=i(a2,0,t4),u2=a2.length-1-o(a2,n2)),f=g,p=0;continue}if(a2.length!==0){a2="",u2=0,f=g,p=0;
continue}}e3&&(a2+=a2.length>0?`${n2}..`:"..",u2=2)}else a2.length>0?a2+=`${n2}${i(t3,f+1,g)}`:a2=i(
t3,f+1,g),u2=g-f-1;f=g,p=0}else y===l&&p!==-1?++p:p=-1}return a2}t2.exports={isPosixPathSeparator:a,
normalizeString:u,resolve:function(...t3){if((t3.length===0||t3.length===1&&(t3[0]===""||t3[0]==="."))&&
r("/",0)===s)return"/";let e3="",n2=!1;for(let o2=t3.length-1;o2>=0&&!n2;o2--){let i2=t3[o2];c(i2,`p\
aths[${o2}]`),i2.length!==0&&(e3=`${i2}/${e3}`,n2=r(i2,0)===s)}return n2||(e3=`//${e3}`,n2=r("/",0)===
s),e3=u(e3,!n2,"/",a),n2?`/${e3}`:e3.length>0?e3:"."}}},80(t2){t2.exports=require_primordials2()},940(t2,e2,n){
let r=n(80),{Proxy:o,ProxyRevocable:i,SafeWeakMap:l}=r,s=new l;class c{constructor(t3,e3){let n2=new o(
t3,e3);return s.set(n2,[t3,e3]),n2}static getProxyDetails(t3,e3=!0){let n2=s.get(t3);if(n2)return e3?
n2:n2[0]}static revocable(t3,e3){let n2=i(t3,e3);s.set(n2.proxy,[t3,e3]);let r2=n2.revoke;return n2.
revoke=()=>{s.set(n2.proxy,[null,null]),r2()},n2}}t2.exports={getProxyDetails:c.getProxyDetails.bind(
c),Proxy:c}},533(t2){t2.exports=URL},38(t2,e2,n){let r=n(80),{BigInt:o,Error:i,NumberParseInt:l,ObjectEntries:s,
ObjectGetOwnPropertyDescriptor:c,ObjectGetOwnPropertyDescriptors:a,ObjectGetOwnPropertySymbols:u,ObjectPrototypeToString:f,
Symbol:p}=r,y=n(940),g=p("kPending"),h=p("kRejected");t2.exports={constants:{kPending:g,kRejected:h,
ALL_PROPERTIES:0,ONLY_ENUMERABLE:2},getOwnNonIndexProperties:function(t3,e3=2){let n2=core.descriptors(
t3),r2=[];for(let[t4,o2]of s(n2))if(!/^(0|[1-9][0-9]*)$/.test(t4)||l(t4,10)>=4294967295){if(e3===2&&
!o2.enumerable)continue;r2.push(t4)}for(let n3 of u(t3)){let o2=c(t3,n3);(e3!==2||o2.enumerable)&&r2.
push(n3)}return r2},getPromiseDetails:t3=>core.promise(t3,g,h),getProxyDetails:y.getProxyDetails,Proxy:y.
Proxy,previewEntries:t3=>[[],!1],getConstructorName(t3){if(!t3||typeof t3!="object")throw new i("Inv\
alid object");if(t3.constructor?.name)return t3.constructor.name;let e3=f(t3).match(/^\[object ([^\]]+)\]/);
return e3?e3[1]:"Object"},getExternalValue:()=>o(0)}}};let e={};return(function n(r){let o=e[r];if(o!==
void 0)return o.exports;let i=e[r]={exports:{}};return t[r](i,i.exports,n),i.exports})(160)})())}});var lib=require_inspect();core.promise=(p,pending,rejected)=>{let[state,result]=host.promise?.(p)??[
0];return[state===0?pending:state===2?rejected:void 0,result]};core.stack=(err,stack)=>{let start=stack.
search(/^ +at /m),title=start<0?stack:stack.slice(0,start).trimEnd(),current=title.endsWith(err.message)?
Error.prototype.toString.call(err):title;if(start<0)return current;let frames=(host.stack?.(stack.slice(
start))??stack.slice(start)).trimEnd().split(`
`).filter(frame=>!frame.includes("(kith:"));return frames.length===0?`[${current}]`:[current,...frames].
join(`
`)};var shown={};function colours(stream){return shown[stream]??=!!host.tty(stream)&&!process.env.NO_COLOR&&
process.env.TERM!=="dumb"}function line(stream,args){let options={colors:colours(stream)};try{return lib.
formatWithOptions(options,...args)}catch{return args.map(value=>safely(()=>typeof value=="string"?value:
lib.inspect(value,options))).join(" ")}}function safely(show){try{return show()}catch{return"[cannot\
 be shown]"}}function describe(reason){return safely(()=>reason instanceof Error?lib.inspect(reason):
`Uncaught ${lib.inspect(reason)}`)}core.descriptors=value=>{if(!ArrayBuffer.isView(value))return Object.
getOwnPropertyDescriptors(value);let names=Object.getOwnPropertyNames(value).slice(value.length);return Object.
fromEntries(names.map(name=>[name,Object.getOwnPropertyDescriptor(value,name)]))};module.exports={...lib,
line,colours,describe};
return module.exports})
