// Implements connection.stream(). A VM loads this file when a script first calls that.
(function (streams) {
  "use strict";

  const { Duplex } = streams;
  const maxChunk = 64 << 10;

  // A ConnectionStream passes all data to its connection at once, so that it keeps its order with connection.write, and
  // closing the connection or the node waits for it. The buffer of the Duplex only provides backpressure.
  return class ConnectionStream extends Duplex {
    #connection;
    #written = Promise.resolve(); // the latest write or end
    #failure; // of a read; it follows the data that has arrived
    #closing = false; // the script has closed or reset the connection itself

    // connection has the functions that P2PConnection.stream in connection.js defines.
    constructor(connection) {
      // With autoDestroy, a loop that has read all data would destroy the stream, although it can still be written.
      super({ autoDestroy: false, highWaterMark: maxChunk });
      this.#connection = connection;
      const end = () => this.readableEnded && this.writableFinished && this.destroy();
      this.on("end", connection.hasReadEnd).on("end", end).on("finish", end);
      this.on("error", () => {}); // the connection's read and write return it
      this.read(0); // only a read notices a reset while there is nothing to write
    }

    _read() {
      this.#connection.receive().then(
        (chunk) => this.#closing || this.destroyed || this.push(chunk),
        (error) => this.#closing || this.#fail(error),
      );
    }

    #fail(error) {
      this.#failure = { error };
      if (this.readableLength === 0) this.destroy(error);
      else this.emit("readable"); // for a reader that waits for more than there is
    }

    read(size) {
      const chunk = super.read(size);
      if (this.#failure !== undefined && size !== 0 && (chunk === null || this.readableLength === 0)) this.destroy(this.#failure.error);
      return chunk;
    }

    write(chunk, encoding, done) {
      const isOpen = this.writable;
      const hasRoom = super.write(chunk, encoding, done); // throws if the chunk is invalid
      const named = typeof encoding === "string" ? encoding : this._writableState.defaultEncoding;
      if (isOpen) this.#follow(this.#connection.write(typeof chunk === "string" ? Buffer.from(chunk, named) : chunk));
      return hasRoom;
    }

    end(...args) {
      const done = typeof args.at(-1) === "function" ? args.pop() : undefined;
      if (args[0] != null) this.write(args[0], args[1]);
      const isOpen = this.writable;
      super.end(done);
      if (isOpen && !this.#closing) this.#follow(this.#connection.end());
      return this;
    }

    #follow(written) {
      if (written === this.#written) return; // writes that need not wait share a promise
      this.#written = written;
      written.catch((e) => this.destroy(e));
    }

    _writev(_chunks, done) {
      this._final(done);
    }

    // The Duplex can call this before write or end has passed its part on.
    _final(done) {
      queueMicrotask(() => this.#written.then(() => done(), done));
    }

    _destroy(e, done) {
      if (e === null && this.writableFinished) this.#connection.close();
      else this.#connection.reset();
      done(e);
    }

    // close follows connection.close and connection.reset. What is unread is lost, so readers get no normal end.
    static close(stream, resets) {
      stream.#closing = true;
      if (resets) stream.destroy(Object.assign(new Error("the program has reset the connection"), { code: "ECONNRESET" }));
      else stream.end(() => stream.destroy());
    }

    // failureOf returns the error of a stream whose connection the script has not closed, or null.
    static failureOf(stream) {
      return stream.#closing ? null : stream.errored;
    }

    // next implements connection.read, because the stream reads ahead.
    static async next(stream) {
      while (!stream.#closing && !stream.readableEnded) {
        const chunk = stream.read(Math.min(stream.readableLength, maxChunk) || undefined);
        if (chunk !== null) return new Uint8Array(typeof chunk === "string" ? Buffer.from(chunk, stream.readableEncoding) : chunk);
        if (stream.errored) throw stream.errored;
        if (stream.destroyed) break;
        await change(stream);
      }
      return null;
    }
  };

  // change resolves when a read may have another result.
  async function change(stream) {
    const events = ["readable", "end", "close"];
    const { promise, resolve } = Promise.withResolvers();
    for (const event of events) stream.on(event, resolve);
    await promise;
    for (const event of events) stream.off(event, resolve);
  }
});
