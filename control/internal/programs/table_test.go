package programs_test

import (
	"encoding/json"
	"net/url"
	"path/filepath"
	"testing"

	"kith/control/internal/admin"
	"kith/control/internal/admin/admintest"
	"kith/control/internal/exit"
	"kith/control/internal/frames/framestest"
)

func TestOperation_SameArgumentsOverBothTransports(t *testing.T) {
	c := admintest.Open(t, admintest.New("a"), filepath.Join(admintest.ShortDir(t), "x.sock"))
	program, err := framestest.Dial(c.Path())
	if err != nil {
		t.Fatal(err)
	}
	defer program.Close()
	for _, test := range []struct {
		query, frame string
		valid        bool
	}{
		{"", ``, true},
		{"text=b%26c&switch=1&port=7", `,"text":"b&c","switch":true,"port":7`, true},
		{"switch=0&bytes=&net=&timeout=", `,"bytes":""`, true},
		{"bytes=%2Bw%3D%3D&net=open&timeout=3h", `,"bytes":"+w==","net":"open","timeout":10800000`, true},
		{"port=70000", `,"port":70000`, false},
		{"bytes=!", `,"bytes":"!"`, false},
		{"net=other", `,"net":"other"`, false},
		{"timeout=-1s", `,"timeout":-1000`, false},
		{"timeout=5", `,"timeout":"5s"`, false},
	} {
		query, _ := url.ParseQuery(test.query) // all are valid
		overHTTP, errHTTP := admin.Ask[json.RawMessage](t.Context(), c, "POST", "echo", query)
		var overFrames json.RawMessage
		_, errFrames := program.Do(t.Context(), `{"do":"echo"`+test.frame+`}`, &overFrames)
		e, _ := errFrames.(*framestest.Error)
		switch {
		case test.valid && (errHTTP != nil || errFrames != nil || string(overHTTP) != string(overFrames)):
			t.Errorf("%s: HTTP has %s, %v; frames have %s, %v", test.query, overHTTP, errHTTP, overFrames, errFrames)
		case !test.valid && (exit.CodeOf(errHTTP) != exit.Usage || e == nil || e.Code != "EINVAL"):
			t.Errorf("%s: HTTP has %v, frames have %v; want both to reject it", test.query, errHTTP, errFrames)
		}
	}
}
