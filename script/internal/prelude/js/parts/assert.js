const { isDeepStrictEqual } = require("./lib/deepequal.js");

core.deepEqual = isDeepStrictEqual;
module.exports = require("assert/");
core.named({ AssertionError: module.exports.AssertionError });
