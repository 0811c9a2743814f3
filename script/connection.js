// Implements P2PConnection. A VM loads this file when a script first needs it, so that it takes none of the heap before.
(function (host, native) {
  "use strict";

  const { async, key, mistake, nat, notSent, noteSendReason, post, sentAs } = native;

  // The directions of a connection that are open.
  const reading = 1;
  const writing = 2;

  // The numbers of connections, by the errors of the writes that they have not accepted.
  const rejectedWrites = new WeakMap();

  // Accepted connections, except those that were still open when their handlers finished.
  const accepted = new WeakSet();

  // isCutShort is for a connection that the script has dropped without closing it, perhaps because of an exception.
  const isCutShort = ({ hasWritten, isComplete }) => hasWritten && !isComplete;

  const unreferencedConnections = new FinalizationRegistry((progress) => host.closeEndpoint(progress.number, isCutShort(progress)));

  let ConnectionStream; // of stream.js, once it is needed

  function refusePiping() {
    throw mistake("a connection is no stream; use connection.stream()");
  }

  class P2PConnection {
    #node;
    #port;
    #conn;
    #progress; // for isCutShort; it is complete after end, or after the peer's end
    #peer;
    #peerName;
    #peerSpiffeId;
    #open = reading | writing;
    #signal;
    #abort;
    #ended; // the promise of end
    #stream;
    #isProbed = false; // see on

    // conn is what connection.describe in Go has returned.
    constructor(by, node, conn, signal) {
      if (by !== key) throw new TypeError("P2PConnection: await p2p.dial(peer, port) makes one");
      const [number, peer, peerName, port, peerSpiffeId] = conn;
      this.#node = node;
      this.#port = port;
      this.#conn = number;
      this.#peer = peer;
      this.#peerName = peerName;
      this.#peerSpiffeId = peerSpiffeId;
      this.#progress = { number, hasWritten: false, isComplete: false };
      unreferencedConnections.register(this, this.#progress, this);
      if (signal == null) return;
      this.#signal = signal;
      this.#abort = () => host.closeEndpoint(number, true); // does not refer to this, which may be collected
      signal.addEventListener("abort", this.#abort);
      if (signal.aborted) this.#abort();
    }

    get peer() {
      return this.#peer;
    }

    get peerName() {
      return this.#peerName;
    }

    get peerSpiffeId() {
      return this.#peerSpiffeId;
    }

    get port() {
      return this.#port;
    }

    get p2p() {
      return nat(this.#node);
    }

    read() {
      return this.#stream === undefined || this.#open === writing ? this.#receive(true) : ConnectionStream.next(this.#stream);
    }

    // The method is asynchronous so that its frame refers to the connection until the chunk arrives.
    async #receive(isForScript) {
      if ((this.#open & reading) === 0) return null;
      try {
        const chunk = host.readNow(this.#conn) ?? (await async((call) => host.read(call, this.#conn, accepted.has(this))));
        if (chunk !== undefined) return chunk;
      } catch (e) {
        if (this.#open !== 0) throw e; // after the script's own reset, a read ends as after close
      } finally {
        this.#signal?.throwIfAborted();
      }
      if (isForScript) this.#hasReadEnd();
      return null;
    }

    #hasReadEnd() {
      this.#progress.isComplete = true;
      this.#close(reading);
    }

    stream() {
      ConnectionStream ??= host.loadStream();
      this.#stream ??= new ConnectionStream({
        receive: () => this.#receive(false),
        hasReadEnd: () => this.#hasReadEnd(),
        write: (data) => this.write(data),
        end: () => this.#ended ?? this.end(),
        close: () => this.#closeOpen(),
        reset: () => {
          if (this.#open !== 0) host.resetStream(this.#conn); // at once, because the end may wait in the outbox
          this.#closeOpen(true);
        },
      });
      return this.#stream;
    }

    // pipeline asks only its destinations for this. It would take the connection for a source, and wait forever.
    get getWriter() {
      return refusePiping();
    }

    // pipe calls this. The module stream also looks for it, after _writableState, to recognize a stream, which a source must not
    // pass for.
    get on() {
      const isProbed = this.#isProbed;
      this.#isProbed = false;
      return isProbed ? undefined : refusePiping;
    }

    get _writableState() {
      this.#isProbed = true;
      return undefined;
    }

    // No async generator, because QuickJS continues after a break before the generator's finally has run.
    [Symbol.asyncIterator]() {
      return {
        next: async () => {
          const value = await this.read();
          return value === null ? { done: true, value: undefined } : { done: false, value };
        },
        return: async (value) => {
          if (this.#open === reading) this.close();
          else this.#close(reading);
          return { done: true, value };
        },
        [Symbol.asyncIterator]() {
          return this;
        },
      };
    }

    write(data) {
      this.#progress.hasWritten = true;
      const result = host.writeNow(this.#conn, data);
      if (result === notSent) return this.#write(data).written;
      return sentAs(result);
    }

    #write(data) {
      let queued = false;
      const written = post((call) => {
        queued = host.write(call, this.#conn, data);
      });
      if (queued) return { queued, written };
      const remember = (e) => {
        const failure = this.#stream && ConnectionStream.failureOf(this.#stream);
        if (failure) {
          noteSendReason(failure); // it has closed the connection, so the write is no mistake
          throw failure;
        }
        if (e.code !== "EPIPE" && e.code !== "ERR_CLOSED") rejectedWrites.set(e, this.#conn); // these follow the end
        throw e;
      };
      return { queued, written: written.catch(remember) };
    }

    async end(data) {
      this.#progress.hasWritten = true;
      const { queued, written } = data === undefined ? { queued: true } : this.#write(data);
      if (!queued) await written; // throws, so the stream does not end without its last data
      this.#progress.isComplete = true;
      const ended = Promise.all([written, post((call) => host.endWriting(call, this.#conn))]);
      this.#ended ??= ended;
      this.#stream?.end();
      await ended;
      this.#close(writing);
    }

    close() {
      if (this.#closeOpen()) this.#closeStream(false);
    }

    reset() {
      if (this.#closeOpen(true)) this.#closeStream(true);
    }

    // #closeOpen reports whether the connection was open.
    #closeOpen(resets = false) {
      const wasOpen = this.#release();
      if (wasOpen) host.closeEndpoint(this.#conn, resets);
      return wasOpen;
    }

    #closeStream(resets) {
      if (this.#stream !== undefined) ConnectionStream.close(this.#stream, resets);
    }

    // #release reports whether the connection was open.
    #release() {
      const wasOpen = this.#open !== 0;
      this.#open = 0;
      this.#signal?.removeEventListener("abort", this.#abort);
      unreferencedConnections.unregister(this);
      return wasOpen;
    }

    // Is called when the handler of the connection has finished. A failure resets it, but unlike after reset, further reads fail.
    [key](hasFailed) {
      if (hasFailed) host.closeEndpoint(this.#conn, true);
      else if (this.#open !== 0) this.#closeStream(false);
    }

    #close(direction) {
      if (this.#open === direction) this.#closeOpen();
      else this.#open &= ~direction;
    }

    [Symbol.dispose]() {
      if (isCutShort(this.#progress)) this.reset();
      else this.close();
    }

    [Symbol.for("nodejs.util.inspect.custom")]() {
      return `P2PConnection { ${this.#peerName || this.#peer} port ${this.#port} }`;
    }
  }

  // serve calls the handler of a connection. If it fails, the peer receives an error: the connection
  // is still referenced then, and so it was not closed like a forgotten one.
  function serve(handler, self, node, conn) {
    const c = new P2PConnection(key, node, conn);
    accepted.add(c);
    const finish = () => {
      unreferencedConnections.unregister(c); // Go closes it normally
      if (host.isOpen(conn[0])) accepted.delete(c);
      c[key](false);
    };
    const fail = (e) => {
      c[key](true);
      throw e;
    };
    try {
      const out = handler.call(self, c);
      return typeof out?.then === "function" ? Promise.resolve(out).then(finish, fail) : out;
    } catch (e) {
      return fail(e);
    }
  }

  // A stream that lacks the data of a write must not end normally.
  function unhandled(e) {
    if (rejectedWrites.has(e)) host.resetStream(rejectedWrites.get(e));
  }

  return { P2PConnection, serve, unhandled };
});
