(function(host,core){"use strict";var module={exports:{}},exports=module.exports,require=core.module;var given=v=>typeof v=="function"?v():v,WriteStream=class{#emitter;constructor(fd){Object.assign(this,
{fd,writable:!0,isTTY:host.tty(fd)||void 0})}write(chunk,encoding,done=encoding){if(typeof chunk!="s\
tring"&&!(chunk instanceof Uint8Array))throw core.fail(TypeError,"ERR_INVALID_ARG_TYPE",'The "chunk"\
 argument must be of type string or an instance of Buffer or Uint8Array.');typeof chunk=="string"&&typeof encoding==
"string"&&encoding!==""&&(chunk=core.part("options").bytes(chunk,"",encoding));try{host.print(this.fd,
chunk,typeof done=="function"||this.listenerCount("error")>0)}catch(err){return core.timers.setImmediate(
()=>{if(typeof done=="function"&&done(err),!this.emit("error",err))throw err}),!1}return typeof done==
"function"&&queueMicrotask(done),!0}end(...args){return args.length>0&&typeof args[0]!="function"&&this.
write(...args),queueMicrotask(()=>{this.emit("finish"),typeof args.at(-1)=="function"&&args.at(-1)()}),
this}emit(...args){return this.#emitter!==void 0&&this.#emitter.emit(...args)}listenerCount(event){return this.#emitter?.
listenerCount(event)??0}listen(method,event,listener){return this.#emitter??=new(require("events")),
this.#emitter[method](event,listener),this}hasColors(){return!!host.tty(this.fd)}getColorDepth(){return host.
tty(this.fd)?4:1}get columns(){return host.columns(this.fd)||void 0}};for(let name of["on","once","o\
ff","addListener","removeListener","prependListener"]){let value=function(event,listener){return this.
listen(name,event,listener)};Object.defineProperty(WriteStream.prototype,name,{value,writable:!0,configurable:!0})}
function status(code){let n=typeof code=="boolean"||typeof code=="string"&&code!==""?Number(code):code??
0;if(typeof n!="number"||Number.isNaN(n))throw core.fail(TypeError,"ERR_INVALID_ARG_TYPE",`The "code\
" argument must be of type number. Received ${inspect(code)}`);if(!Number.isInteger(n))throw core.fail(
RangeError,"ERR_OUT_OF_RANGE",`The value of "code" is out of range. It must be an integer. Received ${inspect(
code)}`);return n}var inspect=value=>require("inspect").inspect(value),process={argv:given(host.argv),
env:given(host.env),title:"kith",execArgv:[],pid:host.pid,platform:host.platform,arch:host.arch,versions:host.
versions,version:`v${host.versions.node}`,release:{name:"kith"},features:{},cwd:()=>host.cwd(),chdir(){
throw core.fail(Error,"ERR_FEATURE_UNAVAILABLE","process.chdir() is not available to scripts")},exit(code){
code!==void 0&&(process.exitCode=code);let last=()=>status(process.exitCode);exiting&&host.exit(last()),
exiting=!0,host.exit(last(),()=>(process.emit("exit",last()),last()))},abort:()=>host.exit(134),nextTick(call,...args){
queueMicrotask(args.length===0?call:()=>call(...args))},uptime:()=>host.now()/1e3,hrtime(since){let now=host.
hrtime(),then=since===void 0?0n:BigInt(since[0])*1000000000n+BigInt(since[1]);return[Number((now-then)/
1000000000n),Number((now-then)%1000000000n)]},memoryUsage(){let used=host.memory();return{rss:used,heapTotal:used,
heapUsed:used,external:0,arrayBuffers:0}},emitWarning(warning,options){let name=warning?.name??options?.
type??(typeof options=="string"?options:"Warning");console.error(`(kith:${host.pid}) ${name}: ${warning?.
message??warning}`)}},exitCode;Object.defineProperty(process,"exitCode",{get:()=>exitCode,set(code){
status(code),exitCode=code},enumerable:!0,configurable:!0});process.argv0=process.execPath=process.argv[0];
process.hrtime.bigint=()=>host.hrtime();process.memoryUsage.rss=()=>host.memory();var exiting=!1;core.
lazy(process,"stdout",()=>new WriteStream(1));core.lazy(process,"stderr",()=>new WriteStream(2));var quiet={
constructor:core.named({process:function(){}}).process,emit:()=>!1},methods=["on","once","off","addL\
istener","removeListener","removeAllListeners","prependListener","prependOnceListener","listeners","\
listenerCount","eventNames","setMaxListeners"];for(let name of methods)quiet[name]=(...args)=>emitter()[name](
...args);become(quiet);function become(prototype){quiet.constructor.prototype=prototype,Object.setPrototypeOf(
process,prototype)}function emitter(){let{EventEmitter}=require("events");become(Object.create(EventEmitter.
prototype,{constructor:{value:quiet.constructor}})),EventEmitter.call(process);for(let name of["_eve\
nts","_eventsCount","_maxListeners"])Object.defineProperty(process,name,{enumerable:!1});let listen=on=>event=>{
/^SIG[A-Z0-9]+$/.test(event)&&process.listenerCount(event)===0&&host.signal(event,on)};return process.
on("newListener",listen(!0)),process.on("removeListener",listen(!1)),process}Object.defineProperty(process,
Symbol.toStringTag,{value:"process",configurable:!0});module.exports={process};
return module.exports})
