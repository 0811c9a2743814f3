const { openPid } = require("p2p_pid.js");

// plain does the same as the handler in Go.
const plain = (_, msg) => msg;

// echo is written like the handlers of P2PNat: it also creates a promise and a copy.
async function echo(reply, msg) {
  reply.reply(Buffer.from(msg).buffer);
}

// grow starts a VM, which loads this file.
let vm = 1;
function grow(reply) {
  openPid(++vm, "./handler.js", "echo");
  reply.reply(String(vm));
}

module.exports = { plain, echo, grow };
