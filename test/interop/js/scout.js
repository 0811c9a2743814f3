// A node of @chainsafe/discv5 for the tests. It reads questions from stdin and writes answers to stdout;
// see ../scout.
//
//   node scout.js [--key HEX] [--listen HOST:PORT] [--boot RECORD,RECORD]
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { parseArgs } from 'node:util'
import { Discv5 } from '@chainsafe/discv5'
import { ENR, SignableENR } from '@chainsafe/enr'
import { generateKeyPair, privateKeyFromRaw } from '@libp2p/crypto/keys'
import { multiaddr } from '@multiformats/multiaddr'

const { values: flags } = parseArgs({
  options: {
    key: { type: 'string', default: '' },
    listen: { type: 'string', default: '127.0.0.1:0' },
    boot: { type: 'string', default: '' },
  },
})

// free finds a free port, because the package cannot choose one itself.
async function free(host) {
  const socket = createSocket('udp4').bind(0, host)
  await once(socket, 'listening')
  const { port } = socket.address()
  socket.close()
  await once(socket, 'close')
  return port
}

const [host, wanted] = flags.listen.split(':')
const at = multiaddr(`/ip4/${host}/udp/${Number(wanted) || (await free(host))}`)
const privateKey = flags.key ? privateKeyFromRaw(Buffer.from(flags.key, 'hex')) : await generateKeyPair('secp256k1')
const enr = SignableENR.createFromPrivateKey(privateKey)
enr.setLocationMultiaddr(at)
const node = Discv5.create({ enr, privateKey, bindAddrs: { ip4: at }, config: { enrUpdate: false } })
node.on('talkReqReceived', (from, _enr, { id, protocol, request }) => {
  const known = Buffer.from(protocol).toString() === 'echo'
  node.sendTalkResp(from, id, known ? Buffer.concat([Buffer.from('heard '), request]) : Buffer.alloc(0))
})
await node.start()
for (const record of flags.boot.split(',').filter(Boolean)) {
  node.addEnr(record)
}

const texts = (records) => records.map((r) => r.encodeTxt())
const answers = {
  self: () => ({ text: node.enr.encodeTxt() }),
  ping: async (q) => void (await node.sendPing(ENR.decodeTxt(q.node))),
  record: async (q) => ({ text: texts(await node.sendFindNode(ENR.decodeTxt(q.node), [0]))[0] }),
  find: async (q) => ({ nodes: texts(await node.sendFindNode(ENR.decodeTxt(q.node), q.distances)) }),
  talk: async (q) => {
    const response = await node.sendTalkReq(ENR.decodeTxt(q.node), Buffer.from(q.text ?? ''), 'echo')
    return { text: Buffer.from(response).toString() }
  },
  lookup: async (q) => ({ nodes: texts(await node.findNode(q.node)) }),
  table: () => ({ nodes: texts(node.kadValues()) }),
}
const say = (answer) => process.stdout.write(JSON.stringify(answer ?? {}) + '\n')

say(answers.self())
for await (const line of createInterface({ input: process.stdin })) {
  const q = JSON.parse(line)
  try {
    say(await answers[q.do](q))
  } catch (e) {
    say({ err: String(e?.message || e || 'failed') })
  }
}
await node.stop()
process.exit(0) // the package leaves timers running
