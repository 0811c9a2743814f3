package rlp

// UnmarshalLegacy is like [Unmarshal], but decodes what Kith 0.2.0 and earlier wrote. Those versions did not
// know the types of go-ethereum: at every depth, they encoded such a type by its exported fields or
// its elements. For all other types, the two functions are the same.
//
// Use it for stored data. It does not call DecodeRLP, and so skips the checks of that method.
func UnmarshalLegacy(b []byte, v any) error { return legacyDecoding.unmarshal(b, v) }

var legacyDecoding = decoding{legacy: true}
