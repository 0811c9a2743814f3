package frames

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"time"
)

// A RequestBody is the body of a Request:
//
//	4 bytes  id of the connect operation
//	4 bytes  index
//	4 bytes  timeout in ms
//	…        data
type RequestBody struct {
	Connect, Index uint32
	Timeout        time.Duration // 0: the default
	Data           []byte
}

const requestHead = 12

// ParseRequest parses the body of a Request. Data shares its memory.
func ParseRequest(b []byte) (r RequestBody, err error) {
	if len(b) < requestHead {
		return r, tooShort("request", len(b), requestHead)
	}
	r.Connect, r.Index = binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:])
	r.Timeout = time.Duration(binary.BigEndian.Uint32(b[8:])) * time.Millisecond
	r.Data = b[requestHead:]
	return r, nil
}

// ParseSend parses the body of a Send: the id of the connect operation in 4 bytes, and the data.
func ParseSend(b []byte) (connect uint32, data []byte, err error) {
	if len(b) < 4 {
		return 0, nil, tooShort("send", len(b), 4)
	}
	return binary.BigEndian.Uint32(b), b[4:], nil
}

// CutTopic parses the data of a Send or Post for publish_any: the length of a topic in 4 bytes, the topic, and the message.
func CutTopic(b []byte) (topic string, message []byte, err error) {
	if len(b) < 4 {
		return "", nil, tooShort("publication", len(b), 4)
	}
	length, b := binary.BigEndian.Uint32(b), b[4:]
	if uint64(length) > uint64(len(b)) {
		return "", nil, &FormatError{Reason: fmt.Sprintf("a topic of %d bytes, of which its frame has %d", length, len(b))}
	}
	return string(b[:length]), b[length:], nil
}

// ParseHeader parses the body of a Header or Trace, a JSON object of strings. It does not check the entries.
func ParseHeader(b []byte) (h map[string]string, err error) {
	if json.Unmarshal(b, &h) != nil { // its error may quote a value
		return nil, &FormatError{"a header that is not a JSON object of strings"}
	}
	return h, nil
}

// A CreditBody is the body of a Credit, whose id is that of the operation that may post:
//
//	4 bytes  by how much its room grows, or if negative, shrinks
//	4 bytes  the size of the largest message that it may post; 0: none
type CreditBody struct{ More, MaxMessage int32 }

// Append appends the body.
func (c CreditBody) Append(b []byte) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, uint32(c.More)), uint32(c.MaxMessage))
}

// A MessageBody is the body of a Message:
//
//	4 bytes  id of the serve operation
//	4 bytes  index
//	4 bytes  ms until the caller gives up; 0: never
//	3 bytes  only with a SPIFFEID: 0, which the next length never is, and the length of what follows: that ID
//	1 byte   length of what follows: the sender's id with its generation
//	1 byte   length of what follows: the name in the sender's certificate
//	…        data
type MessageBody struct {
	Serve, Index uint32
	Timeout      time.Duration
	From, Caller string // at most 255 bytes
	SPIFFEID     string // only for a program that has asked for it
	Data         []byte
}

// maxSPIFFEID is the size of all certificates of a member. A longer ID is omitted, because a part of it may be another ID.
const maxSPIFFEID = 8 << 10

// AppendHead appends what precedes the data. Longer texts are cut.
func (m *MessageBody) AppendHead(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, m.Serve)
	b = binary.BigEndian.AppendUint32(b, m.Index)
	b = binary.BigEndian.AppendUint32(b, millis(m.Timeout))
	if n := len(m.SPIFFEID); n > 0 && n <= maxSPIFFEID {
		b = append(binary.BigEndian.AppendUint16(append(b, 0), uint16(n)), m.SPIFFEID...)
	}
	return appendTexts(b, m.From, m.Caller)
}

// appendTexts appends each text after its length in one byte.
func appendTexts(b []byte, texts ...string) []byte {
	for _, text := range texts {
		text = text[:min(len(text), 255)]
		b = append(append(b, byte(len(text))), text...)
	}
	return b
}

// millis rounds up, because 0 has another meaning.
func millis(d time.Duration) uint32 {
	return uint32(min((d+time.Millisecond-1)/time.Millisecond, math.MaxUint32))
}

func tooShort(what string, has, needs int) error {
	return &FormatError{fmt.Sprintf("a %s of %d bytes; it needs at least %d", what, has, needs)}
}
