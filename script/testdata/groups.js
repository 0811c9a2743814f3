// Calls the members a and b of a service. It runs in kith run and in Node.js, where both must print the same.
const text = (bytes) => String(Buffer.from(bytes));
const failure = (call) => call().then(() => "no error", (e) => `${e.code} ${e.notRun}`);

exports.offer = async (p2p, name, onNote) => {
  await p2p.start_port(1, "who", 2, (msg) => {
    if (text(msg) === `fail ${name}`) throw new Error("no database");
    return text(msg) === `hang ${name}` ? new Promise(() => {}) : name;
  });
  await p2p.start_port(2, "notes", 1, (msg) => onNote(text(msg)));
};

exports.call = async (p2p, log) => {
  while (p2p.members().filter((m) => m.ports.length === 2).length < 2) await new Promise((r) => setTimeout(r, 10));
  const who = p2p.service("who");
  const all = async (service, ...args) => {
    const replies = [];
    for await (const r of service.requestAll(...args)) replies.push(`${r.name}:${r.port}=${r.error?.code ?? text(r.data)}`);
    return replies.sort().join(" ");
  };
  log(await all(who, "", 60000));
  log(await all(who, "fail a", 60000));
  log((await all(who, "hang b", 100)).split(" ")[1]);
  for await (const r of who.requestAll("hang a", 600000)) {
    log(r.name, r.id === p2p.members().find((m) => m.name === "b").id);
    break;
  }
  for (const key of ["user:42", ""]) log((await who.owners(key)).map((p) => p.name).join(""), text(await who.requestKey(key, "")));
  log(text(await who.requestTo("b", "")));
  await p2p.service("notes").sendAll("one");
  log(await failure(() => all(p2p.service("none"), "")), await failure(() => who.sendAll("")));
  log(await failure(() => who.requestTo("nobody", "")));
  for (const call of [() => who.requestKey(7, ""), () => who.owners(), () => all(who), () => all(who, "", -1)]) log(await failure(call));
};

exports.expected = `a:1=a b:1=b
a:1=ERR_HANDLER_FAILED b:1=b
b:1=ERR_TIMEOUT
b true
ab a
ba b
b
ERR_NO_PORT true ERR_NO_PORT true
ERR_UNKNOWN_MEMBER true
${"ERR_INVALID_ARG_VALUE undefined\n".repeat(4)}`;
