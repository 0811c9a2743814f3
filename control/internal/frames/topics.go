package frames

import (
	"encoding/binary"
	"fmt"
)

// A PublicationBody is the body of a Publication, whose id is that of the subscribe operation:
//
//	8 bytes  number of the message
//	1 byte   length of what follows: the topic
//	1 byte   length of what follows: the publisher's id with its generation
//	1 byte   length of what follows: the publisher's name
//	…        data
type PublicationBody struct {
	Seq                    uint64
	Topic, From, Publisher string // at most 255 bytes
	Data                   []byte
}

// AppendHead appends what precedes the data. Longer texts are cut.
func (p *PublicationBody) AppendHead(b []byte) []byte {
	return appendTexts(binary.BigEndian.AppendUint64(b, p.Seq), p.Topic, p.From, p.Publisher)
}

// Parse sets the fields from the body of a Publication. Data shares its memory. Texts that have not changed since
// the last call need no new memory.
func (p *PublicationBody) Parse(b []byte) error {
	at := 8
	for _, field := range [...]*string{&p.Topic, &p.From, &p.Publisher} {
		if at >= len(b) || at+1+int(b[at]) > len(b) {
			return &FormatError{fmt.Sprintf("a publication of %d bytes that ends before its data", len(b))}
		}
		if text := b[at+1:][:b[at]]; *field != string(text) {
			*field = string(text)
		}
		at += 1 + len(*field)
	}
	p.Seq, p.Data = binary.BigEndian.Uint64(b), b[at:]
	return nil
}

// ParseAck parses the body of an Ack: in 4 bytes, how many bytes of bodies the program has used since its last one.
func ParseAck(b []byte) (size uint32, err error) {
	if len(b) != 4 {
		return 0, &FormatError{fmt.Sprintf("an ack of %d bytes; it has 4", len(b))}
	}
	return binary.BigEndian.Uint32(b), nil
}
