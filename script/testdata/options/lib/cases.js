// Cases run one after another and print one line each, which must be the same in Node.js and in kith run.
const inKith = process.release.name === "kith";
const cases = [];

const json = (_, value) => (typeof value === "bigint" ? `${value}n` : value instanceof ArrayBuffer ? Buffer.from(value).toString("hex") : value);

// outcome describes the result of work, or the kind of its error.
async function outcome(work) {
  try {
    return JSON.stringify(await work(), json);
  } catch (e) {
    // A mistake in a case would be the same on both sides.
    if (e instanceof ReferenceError) throw e;
    return `throws ${e instanceof DOMException || typeof e.code !== "string" ? e.name : e.code}`;
  }
}

// same compares the result, or the code of the error.
exports.same = (name, work) => cases.push([name, () => outcome(work)]);

// fails is for errors whose code depends on the version of Node.js or OpenSSL. The message of kith run
// must contain the word.
exports.fails = (name, word, work) => cases.push([name, async () => {
  try {
    await work();
  } catch (e) {
    const message = `${e.message} ${e.cause?.message}`;
    return !inKith || message.includes(word) ? "fails" : `fails without naming ${word}: ${message}`;
  }
  throw new Error(`${name} succeeds`);
}]);

// rejected is for an option that kith run does not implement. Its error must name it.
exports.rejected = (name, word, work) => (inKith ? exports.fails(name, word, work) : cases.push([name, () => "fails"]));

// kith is for a documented difference. Node.js prints the expected outcome.
exports.kith = (name, want, work) => cases.push([name, () => (inKith ? outcome(work) : want)]);

setTimeout(async () => {
  for (const [name, run] of cases) console.log(`${name}: ${await run()}`);
  console.log("done");
});
