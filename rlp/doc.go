// Package rlp implements RLP (recursive length prefix), the encoding of the messages in open
// networks. An RLP value is either a string of bytes or a list of values.
//
//	b, err := rlp.Marshal([]string{"foo", "bar"})
//	if err != nil {
//		return err
//	}
//	var words []string
//	return rlp.Unmarshal(b, &words)
//
// Start with [Marshal] and [Unmarshal], which use reflection. Without reflection, the functions
// Append… and Split… process single values, and a [Reader] parses a value step by step. A [Decoder]
// reads values from a stream.
//
//	Go                                   RLP
//	uint, uint8 … uint64                 string: big endian, no leading zeros, 0 is empty
//	bool                                 the integer 0 or 1
//	big.Int                              integer; negative ones are rejected
//	string, []byte, [N]byte              string
//	[]T, [N]T                            list
//	struct                               list of its exported fields, in their order
//	*T                                   like T; nil is the empty string or the empty list
//	any                                  like the value that it holds; decoded to []byte or []any
//	Raw                                  one value that is already encoded
//	Appender, Unmarshaler                decided by the type
//
// Signed integers, floats, maps, channels and functions are rejected, and so are structs that have
// fields but no exported ones.
//
// # Struct tags
//
//	rlp:"-"          the field is ignored
//	rlp:"optional"   the field may be missing at the end of the list, and is then set to zero. It is
//	                 omitted if it and all fields after it are zero. All fields after it must be
//	                 optional too, or tail
//	rlp:"tail"       on the last field, a slice: it holds all remaining elements
//	rlp:"nil"        on a pointer: the empty value is nil. It is the empty string if the type is a
//	                 string in the table above, otherwise the empty list
//	rlp:"nilString"  on a pointer: the empty string is nil, and the empty list is rejected
//	rlp:"nilList"    on a pointer: the empty list is nil, and the empty string is rejected
//
// A nil pointer without a tag is encoded as with "nil", but never decoded to nil.
//
// # Types of go-ethereum
//
// A type that is no Appender is encoded by its method EncodeRLP, and one that is no Unmarshaler is
// decoded by its method DecodeRLP, which gets go-ethereum's own *rlp.Stream. uint256.Int is an
// integer, and rlp.RawValue is like Raw. So transactions, receipts and blocks need no conversion.
//
// Such types have a second, legacy encoding, which ignores these methods and which go-ethereum
// rejects. Stored data may have it, so it is decoded if DecodeRLP rejects the input and the value
// passes through EncodeRLP and DecodeRLP unchanged. For a uint256.Int, it is a list of four words. Some
// bytes are valid in both encodings; [UnmarshalLegacy] always reads them as the legacy one.
//
// A struct that embeds such a type inherits its EncodeRLP, so go-ethereum omits the other fields. This
// package encodes the struct and everything in it by their fields, in the legacy encoding. Decoded values
// must be acceptable to their DecodeRLP, but fields that it would compute come from the input. Encoding
// fails if the other fields would be lost: if the struct declares only DecodeRLP or inherits AppendRLP, or
// if exported fields cannot represent it, as with a transaction, a block, or a type that has both methods
// and a field with the tag "-". Give the embedded field a name to get all fields, and the same bytes as in
// go-ethereum, or give the other fields the tag "-" to omit them.
//
// # Input from peers
//
// Only the canonical encoding of a value is accepted: the shortest sizes, and integers without
// leading zeros. Lists may be nested at most [MaxDepth] deep. Sizes are checked against the
// available bytes before memory is allocated, and slices grow with the decoded elements. The result
// may still need more memory than the input: an element of one byte takes the size of a T in a []T,
// and about 50 bytes in an any. So limit the size of the input, and prefer specific types to any.
package rlp

// encode.go and decode.go make a plan for each type when it is first used: functions that know the
// offsets of its fields. fields.go reads the struct tags, and append.go and split.go implement the
// format. geth.go has the types of go-ethereum, embedded.go the structs that embed them, and legacy.go
// the encoding that ignores their methods.
