package kithgrpc

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// The examples of docs/internals/WIRE.md.
const (
	sampleRequest = "\x01\x04/S/M\x02go\x01k\x01v\x00\x08\x07"
	sampleReply   = "\x01\x01\x00\x00\x00\x08\x07"
	sampleFailure = "\x01\x02\x00\x01k\x01v\x00\x06\x08\x0e\x12\x02no"
)

func TestEnvelope_Format(t *testing.T) {
	md, message := metadata.Pairs("k", "v"), []byte{8, 7}
	if got, ok := parseRequest([]byte(sampleRequest)); !ok || !reflect.DeepEqual(got, request{[]byte("/S/M"), []byte("go"), md, message}) {
		t.Errorf("parseRequest = %+v, %v", got, ok)
	}
	for want, r := range map[string]reply{
		sampleReply:   {hasHeader: true, message: message},
		sampleFailure: {trailer: md, status: status.New(codes.Unavailable, "no")},
	} {
		if head, err := r.appendHead(nil); string(head)+string(r.message) != want {
			t.Errorf("appendHead = %x, %v, want the head of %x", head, err, want)
		}
	}
}

func TestEnvelope_Invalid(t *testing.T) {
	const start = "\x01\x00\x00"
	for title, b := range map[string]string{
		"version":      "\x02" + sampleRequest[1:],
		"truncated":    sampleRequest[:len(sampleRequest)-3],
		"claimed size": "\x01\xff\xff\xff\xff\x7f",
		"user agent":   "\x01\x00\x01\n\x00",
		"upper case":   start + "\x01K\x00\x00",
		"line break":   start + "\x01k\x01\n\x00",
		"reserved":     start + "\x02te\x00\x00",
		"pairs":        start + strings.Repeat("\x01k\x00", maxPairs+1) + "\x00",
		"bytes":        string(appendText([]byte(start+"\x01k"), strings.Repeat("v", maxHead))) + "\x00",
	} {
		if _, ok := parseRequest([]byte(b)); ok {
			t.Errorf("%s: parseRequest accepts the request", title)
		}
	}
	if _, ok := parseReply([]byte("\x01\x00\x00\x00\x02\x12\x00")); ok {
		t.Error("parseReply accepts a status with the code OK")
	}
}

// Sender and receiver agree on the limits.
func TestEnvelope_Limits(t *testing.T) {
	const overhead = 10 // of a reply with one long value
	for _, extra := range []int{0, 1} {
		for _, values := range [][]string{make([]string, maxPairs+extra), {strings.Repeat("v", maxHead-overhead+extra)}} {
			b, err := (&reply{header: metadata.MD{"k": values}}).appendHead(nil)
			if _, ok := parseReply(append(b, "message"...)); ok != (extra == 0) || ok != (err == nil) {
				t.Errorf("%d values, %d above a limit: appendHead = %v, parseReply = %v", len(values), extra, err, ok)
			}
		}
	}
}

func FuzzParseRequest(f *testing.F) {
	f.Add([]byte(sampleRequest))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, ok := parseRequest(b)
		if !ok || len(b) > maxHead/2 {
			return
		}
		head, err := appendRequestHead(nil, string(r.method), r.md)
		again, ok := parseRequest(append(head, r.message...))
		r.userAgent = []byte(userAgent)
		if !ok || !reflect.DeepEqual(again, r) {
			t.Errorf("encoding and parsing %+v gives %+v, %v", r, again, err)
		}
	})
}

func FuzzParseReply(f *testing.F) {
	f.Add([]byte(sampleReply))
	f.Add([]byte(sampleFailure))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, ok := parseReply(b)
		if !ok {
			return
		}
		delete(r.trailer, detailsKey)
		head, err := r.appendHead(nil)
		again, ok := parseReply(append(head, r.message...))
		delete(again.trailer, detailsKey)
		sameMetadata := reflect.DeepEqual(again.header, r.header) && reflect.DeepEqual(again.trailer.Copy(), r.trailer.Copy())
		if !ok || !sameMetadata || !proto.Equal(again.status.Proto(), r.status.Proto()) || !bytes.Equal(again.message, r.message) {
			t.Errorf("encoding and parsing %+v gives %+v, %v", r, again, err)
		}
	})
}
