const path = require("path-browserify");

// Since version 19, Node.js adds the dot of an extension.
const { format } = path;
path.format = (parts) => format(parts?.ext && parts.ext[0] !== "." ? { ...parts, ext: `.${parts.ext}` } : parts);

module.exports = path;
