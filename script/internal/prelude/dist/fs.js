(function(host,core){"use strict";var module={exports:{}},exports=module.exports,require=core.module;var{Buffer}=core.part("buffer"),{read,ifObject,labelOf,wrongType,wrongValue,unavailable,hint,required,
callback,integer,encoding,signal,view,bytes,encode,promisedAs}=core.part("options"),constants={F_OK:0,
R_OK:4,W_OK:2,X_OK:1,COPYFILE_EXCL:1,COPYFILE_FICLONE:2,COPYFILE_FICLONE_FORCE:4,O_RDONLY:0,O_WRONLY:1,
O_RDWR:2,O_CREAT:64,O_EXCL:128,O_NOCTTY:256,O_TRUNC:512,O_APPEND:1024,O_NONBLOCK:2048,O_DSYNC:4096,O_DIRECT:16384,
O_DIRECTORY:65536,O_NOFOLLOW:131072,O_NOATIME:262144,O_SYNC:1052672,S_IFMT:61440,S_IFIFO:4096,S_IFCHR:8192,
S_IFDIR:16384,S_IFBLK:24576,S_IFREG:32768,S_IFLNK:40960,S_IFSOCK:49152,S_IRWXU:448,S_IRUSR:256,S_IWUSR:128,
S_IXUSR:64,S_IRWXG:56,S_IRGRP:32,S_IWGRP:16,S_IXGRP:8,S_IRWXO:7,S_IROTH:4,S_IWOTH:2,S_IXOTH:1},{O_RDONLY,
O_WRONLY,O_RDWR,O_CREAT,O_EXCL,O_TRUNC,O_APPEND,O_SYNC}=constants,knownFlags=Object.keys(constants).
filter(name=>name.startsWith("O_")).reduce((all,name)=>all|constants[name],0),path=required((value,label)=>{
if(value instanceof Uint8Array)value=Buffer.from(value);else if(typeof value!="string"&&value instanceof
URL)value=core.part("url").fileURLToPath(value);else if(typeof value!="string")throw wrongType(label,
"a string, Buffer or URL",value);if(value.includes("\0"))throw wrongValue(label,"free of null bytes",
value);return value}),descriptor=integer(0,2**31-1),file=required((value,label)=>(typeof value=="num\
ber"?descriptor:path)(value,label));function flags(value,label){if(typeof value=="number"){if(descriptor(
value,label)&~knownFlags)throw unavailable(`${label} with the bits 0o${(value&~knownFlags).toString(
8)}`);return value}if(!/^(r|rs|sr|w|wx|xw|a|ax|xa|as|sa)\+?$/.test(value))throw wrongValue(label,'a \
number or a string such as "r", "w" or "ax+"',value);let letters={r:0,w:O_CREAT|O_TRUNC,a:O_CREAT|O_APPEND,
x:O_EXCL,s:O_SYNC,"+":0},access=value.includes("+")?O_RDWR:value.includes("r")?O_RDONLY:O_WRONLY;return[
...value].reduce((all,letter)=>all|letters[letter],access)}function mode(value,label){if(typeof value!=
"string")return integer(0,2**32-1)(value,label);if(!/^[0-7]+$/.test(value))throw wrongValue(label,"a\
n integer or an octal string",value);return mode(parseInt(value,8),label)}function fileMode(value,label){
if(mode(value,label)&3584)throw unavailable(`${label} with the setuid, setgid or sticky bit`);return mode(
value,label)}function position(value,label){if(!(value==null||value===-1||value===-1n))return integer(
0)(typeof value=="bigint"?Number(value):value,label)}var withEncoding=options=>typeof options=="stri\
ng"?{encoding:options}:options;function span(operation,buffer,offset,length,at){typeof offset=="obje\
ct"&&offset!==null&&({offset,length,position:at}=offset);let part=view(buffer,labelOf(operation,"buf\
fer"));return(offset??0)!==0&&(part=part.subarray(integer(0,part.length)(offset,labelOf(operation,"o\
ffset")))),(length??part.length)!==part.length&&(part=part.subarray(0,integer(0,part.length)(length,
labelOf(operation,"length")))),[part,position(at,labelOf(operation,"position"))]}var use=(operation,fd,...args)=>host.
file(operation,"",fd,...args),isOutput=fd=>fd===1||fd===2,Entry=class{#type;constructor(mode2){this.#type=
mode2&constants.S_IFMT}isFile(){return this.#type===constants.S_IFREG}isDirectory(){return this.#type===
constants.S_IFDIR}isSymbolicLink(){return this.#type===constants.S_IFLNK}isFIFO(){return this.#type===
constants.S_IFIFO}isSocket(){return this.#type===constants.S_IFSOCK}isBlockDevice(){return this.#type===
constants.S_IFBLK}isCharacterDevice(){return this.#type===constants.S_IFCHR}},Dirent=class extends Entry{constructor(name,mode2,parentPath){
super(mode2),Object.assign(this,{name,parentPath})}},Stats=class extends Entry{constructor({mode:mode2,
size,seconds,nanoseconds},bigint){super(mode2);let ms=seconds*1e3+nanoseconds/1e6,ns=BigInt(seconds)*
1000000000n+BigInt(nanoseconds);Object.assign(this,bigint?{mode:BigInt(mode2),size:BigInt(size)}:{mode:mode2,
size});for(let time of["mtime","atime","ctime","birthtime"])this[`${time}Ms`]=bigint?ns/1000000n:ms,
bigint&&(this[`${time}Ns`]=ns),this[time]=new Date(ms)}};function stat(operation,at,{bigint,throwIfNoEntry}){
try{return new Stats(host.file(operation,at),bigint)}catch(e){if(throwIfNoEntry===!1&&(e.code==="ENO\
ENT"||e.code==="ENOTDIR"))return;throw e}}function find(at){try{return stat("stat",path(at,""),{})}catch{
return}}var open=(at,flags2,mode2=438)=>host.file("open",at,flags2,mode2);function withFile(file2,flags2,mode2,work){
if(typeof file2=="number")return work(file2);let fd=open(file2,flags2,mode2);try{return work(fd)}finally{
use("close",fd)}}function write(fd,data,at){return isOutput(fd)&&at===void 0?host.print(fd,data,!0):
use("write",fd,data,at),data.length}function noMode(operation,options){if(typeof options=="number")throw wrongType(
labelOf(operation,"options"),"an encoding or an object",options);return withEncoding(options)}var writeOptions=(operation,options)=>read(
operation,noMode(operation,options),{encoding,flag:flags,mode:fileMode,flush:Boolean,signal}),writeFile=(operation,usual)=>(at,data,options)=>{
let to=file(at,labelOf(operation,"path")),{encoding:encoding2,flag=usual,mode:mode2,flush,signal:signal2}=writeOptions(
operation,options),given=bytes(data,labelOf(operation,"data"),encoding2),all=signal2?given.slice():given;
return Object.assign(()=>withFile(to,flag,mode2,fd=>{write(fd,all),flush&&use("fsync",fd)}),{signal:signal2})};
async function writeChunks(operation,usual,at,chunks,options){let to=file(at,labelOf(operation,"path")),
{encoding:encoding2,flag=usual,mode:mode2,flush,signal:signal2}=writeOptions(operation,options);checkAborted(
signal2);let fd=typeof to=="number"?to:open(to,flag,mode2);try{for await(let chunk of chunks)checkAborted(
signal2),write(fd,bytes(chunk,labelOf(operation,"data"),encoding2));flush&&use("fsync",fd)}finally{fd!==
to&&use("close",fd)}}function checkAborted(signal2){if(signal2?.aborted)throw Object.assign(new Error(
"The operation was aborted",{cause:signal2.reason}),{name:"AbortError",code:"ABORT_ERR"})}function join(parent,name){
return parent===""?name:typeof parent=="string"&&typeof name=="string"?core.part("path").join(parent,
name):Buffer.concat([parent,"/",name].map(part=>Buffer.from(part)))}function readdir(top,{encoding:encoding2="\
utf8",withFileTypes,recursive}){let encoded=name=>encoding2==="utf8"?String(name):encode(Buffer.from(
name),encoding2),found=[],directories=[[top,""]];for(let[directory,relative]of directories)for(let{name:text,
raw,mode:mode2}of host.file("scandir",directory)){let name=raw===void 0?text:Buffer.from(raw,"base64"),
entry=new Dirent(encoded(name),mode2,String(directory));if(found.push(withFileTypes?entry:encoded(join(
relative,name))),!recursive)continue;(entry.isSymbolicLink()&&!withFileTypes?find(join(directory,name)):
entry)?.isDirectory()&&directories.push([join(directory,name),join(relative,name)])}return found}function rm(at,{
recursive,force}){let found=stat("lstat",at,{throwIfNoEntry:!force});if(found?.isDirectory()&&!recursive)
throw core.fail(Error,"ERR_FS_EISDIR",`Path is a directory: rm returned EISDIR (is a directory) ${at}`);
found&&host.file("rm",at)}var removal={recursive:Boolean,maxRetries:hint,retryDelay:hint},statOf=operation=>(at,options)=>{
let found=path(at,labelOf(`fs.${operation}`,"path")),how=read(`fs.${operation}`,ifObject(options),{bigint:Boolean,
throwIfNoEntry:Boolean});return()=>stat(operation,found,how)},functions={open(at,how,permissions){let a=read(
"fs.open",{path:at,flags:how,mode:permissions},{path,flags,mode:fileMode});return()=>open(a.path,a.flags??
O_RDONLY,a.mode)},close(number){return descriptor(number,'fs.close: "fd"'),()=>{use("close",number)}},
fsync(number){return descriptor(number,'fs.fsync: "fd"'),()=>{use("fsync",number)}},fstat(number,options){
descriptor(number,'fs.fstat: "fd"');let{bigint}=read("fs.fstat",options,{bigint:Boolean});return()=>new Stats(
number>2?use("fstat",number):{mode:400,size:0,seconds:Math.floor(Date.now()/1e3),nanoseconds:0},bigint)},
write(number,data,...rest){if(descriptor(number,'fs.write: "fd"'),typeof data!="string"){let[part,at2]=span(
"fs.write",data,...rest);return()=>write(number,part,at2)}(rest[0]==="utf8"||rest[0]==="utf-8")&&(rest[0]=
void 0);let at=position(rest[0],'fs.write: "position"'),text=bytes(data,"",rest[1]?encoding(rest[1],
'fs.write: "encoding"'):void 0);return()=>write(number,text,at)},read(number,buffer,...rest){descriptor(
number,'fs.read: "fd"');let[part,at]=span("fs.read",buffer,...rest);return()=>{let data=use("read",number,
part.length,at);return part.set(data),data.length}},readFile(at,options){let from=file(at,labelOf("f\
s.readFile","path")),how=read("fs.readFile",withEncoding(options),{encoding,flag:flags,signal});return Object.
assign(()=>withFile(from,how.flag??O_RDONLY,void 0,fd=>encode(use("read",fd),how.encoding)),{signal:how.
signal})},writeFile:writeFile("fs.writeFile",flags("w")),appendFile:writeFile("fs.appendFile",flags(
"a")),copyFile(src,dest,how){let a=read("fs.copyFile",{src,dest,mode:how},{src:path,dest:path,mode:integer(
0,7)});if(a.mode&constants.COPYFILE_FICLONE_FORCE)throw unavailable(`${labelOf("fs.copyFile","mode")}\
 with COPYFILE_FICLONE_FORCE`,"use COPYFILE_FICLONE");return()=>{host.file("copyfile",a.src,a.dest,!!(a.
mode&constants.COPYFILE_EXCL))}},stat:statOf("stat"),lstat:statOf("lstat"),access(at,how){let a=read(
"fs.access",{path:at,mode:how},{path,mode:integer(0,7)});return()=>{host.file("access",a.path,a.mode??
constants.F_OK)}},readdir(at,options){let top=path(at,labelOf("fs.readdir","path")),how=read("fs.rea\
ddir",withEncoding(options),{encoding,withFileTypes:Boolean,recursive:Boolean});return()=>readdir(top,
how)},mkdir(at,options){let to=path(at,labelOf("fs.mkdir","path")),how=read("fs.mkdir",typeof options==
"object"?options:{mode:options},{recursive:Boolean,mode});return()=>host.file("mkdir",to,how.mode??511,
how.recursive)??void 0},rmdir(at,options){let to=path(at,labelOf("fs.rmdir","path"));if(options?.recursive!==
void 0)throw wrongValue(labelOf("fs.rmdir","recursive"),"absent; use fs.rm",options.recursive);return read(
"fs.rmdir",options,{}),()=>{host.file("rmdir",to)}},unlink(at){let to=path(at,labelOf("fs.unlink","p\
ath"));return()=>{host.file("unlink",to)}},rm(at,options){let to=path(at,labelOf("fs.rm","path")),how=read(
"fs.rm",options,{...removal,force:Boolean});return()=>rm(to,how)},rename(oldPath,newPath){let a=read(
"fs.rename",{oldPath,newPath},{oldPath:path,newPath:path});return()=>{host.file("rename",a.oldPath,a.
newPath)}}};function start(work,done){let run=()=>{let result;try{checkAborted(work.signal),result=work()}catch(e){
return done(e)}done(null,result)};work.signal?core.timers.setImmediate(run):run()}var withCallback=(name,deliver)=>(...args)=>{
let done=callback(args.pop(),labelOf(`fs.${name}`,"callback")),data=name==="read"||name==="write"?[args[1]]:
[];start(functions[name](...args),(err,result)=>err?deliver(done,err):deliver(done,null,result,...data))},
fs={constants,promises:{constants},Stats,Dirent,existsSync:at=>find(at)!==void 0};for(let name of["F\
_OK","R_OK","W_OK","X_OK"])fs[name]=constants[name];for(let name in functions)fs[`${name}Sync`]=(...args)=>functions[name](
...args)(),fs[name]=withCallback(name,core.timers.setImmediate),!["open","close","fsync","fstat","wr\
ite","read"].includes(name)&&(fs.promises[name]=(...args)=>new Promise((resolve,reject)=>start(functions[name](
...args),(err,result)=>err?reject(err):resolve(result))));for(let[name,usual]of[["writeFile","w"],["\
appendFile","a"]]){let whole=fs.promises[name];fs.promises[name]=(at,data,options)=>typeof data=="ob\
ject"&&!ArrayBuffer.isView(data)&&(data?.[Symbol.asyncIterator]??data?.[Symbol.iterator])?writeChunks(
`fs.${name}`,flags(usual),at,data,options):whole(at,data,options)}var{read:readInto,close}=fs;fs.read=
(number,...args)=>{if(args.length>2||ArrayBuffer.isView(args[0]))return readInto(number,...args);let options=args.
length===2?args[0]:void 0;readInto(number,options?.buffer??Buffer.alloc(16384),options,args.at(-1))};
fs.close=(number,done=err=>{if(err)throw err})=>close(number,done);fs.exists=(at,done)=>{core.timers.
setImmediate(callback(done,labelOf("fs.exists","callback")),fs.existsSync(at))};Object.defineProperty(
fs.exists,Symbol.for("nodejs.util.promisify.custom"),{value:async at=>fs.existsSync(at)});promisedAs(
fs.read,"bytesRead","buffer");promisedAs(fs.write,"bytesWritten","buffer");var direct={open:fs.open};
for(let name of["read","write","fsync","close"])direct[name]=withCallback(name,(done,...results)=>done(
...results));function streamOptions(operation,at,options,usual,more){let how=read(operation,noMode(operation,
options),{flags:(value,label)=>(flags(value,label),value),mode:fileMode,encoding,fd:descriptor,start:integer(
0),fs:Object,autoClose:Boolean,emitClose:Boolean,highWaterMark:integer(0),signal,objectMode:Boolean,
...more});return how.fd===void 0&&(how.path=path(at,labelOf(operation,"path"))),{flags:usual,mode:438,
fs:direct,autoClose:!0,...how}}function fileStream(Stream,how,methods){let{emitClose,highWaterMark,objectMode,
signal:signal2,autoClose:autoDestroy}=how,stream=new Stream({emitClose,highWaterMark,objectMode,signal:signal2,
autoDestroy,...methods,construct(done){if(how.fd!==void 0)return done();how.fs.open(how.path,how.flags,
how.mode,(err,opened)=>{if(err)return done(err);this.fd=opened,done(),this.emit("open",opened),this.
emit("ready")})},destroy(err,done){let{fd}=this;if(fd===null||fd<=2)return done(err);this.fd=null;let close2=failed=>how.
fs.close(fd,last=>done(err??failed??last));how.flush&&!this.writableFinished?how.fs.fsync(fd,close2):
close2()}});return Object.assign(stream,{fd:how.fd??null,path:how.path,close(done){done&&core.part("\
stream").finished(this,done),this.writable?this.end(autoDestroy?void 0:()=>this.destroy()):this.destroy()}})}
fs.createReadStream=(at,options)=>{let how={highWaterMark:65536,...streamOptions("fs.createReadStrea\
m",at,options,"r",{end:(value,label)=>value===1/0?value:integer(options.start??0)(value,label)})},size=(how.
end??1/0)-(how.start??0)+1,stream=fileStream(core.part("stream").Readable,how,{encoding:how.encoding===
"buffer"?void 0:how.encoding,read(n){let buffer=Buffer.alloc(Math.min(Math.max(n,1),size-this.bytesRead));
if(buffer.length===0)return void this.push(null);how.fs.read(this.fd,buffer,0,buffer.length,how.start===
void 0?null:how.start+this.bytesRead,(err,got)=>{if(err)return void this.destroy(err);this.bytesRead+=
got,this.push(got===0?null:got===buffer.length?buffer:Buffer.from(buffer.subarray(0,got)))})}});return Object.
assign(stream,{bytesRead:0})};fs.createWriteStream=(at,options)=>{let how=streamOptions("fs.createWr\
iteStream",at,options,"w",{flush:Boolean,defaultEncoding:encoding}),stream=fileStream(core.part("str\
eam").Writable,how,{defaultEncoding:how.encoding??how.defaultEncoding,write(chunk,encoding2,done){let data=Buffer.
isBuffer(chunk)?chunk:Buffer.from(bytes(chunk,labelOf("fs.createWriteStream","chunk"),encoding2));how.
fs.write(this.fd,data,0,data.length,how.start===void 0?null:how.start+this.bytesWritten,(err,written)=>{
if(err)return done(err);this.bytesWritten+=written,written<data.length?this._write(data.subarray(written),
"buffer",done):done()})},final(done){how.flush?how.fs.fsync(this.fd,err=>done(err)):done()}});return Object.
assign(stream,{bytesWritten:0})};module.exports=fs;
return module.exports})
