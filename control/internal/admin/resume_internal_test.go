package admin

import (
	"net/url"
	"testing"
)

func TestResumption_ReachesTheNode(t *testing.T) {
	for _, want := range []Resumption{{}, {Timeout: DefaultResumeTimeout}, DefaultResumption()} {
		query := url.Values{}
		want.addTo(query)
		if got, err := resumeParams(query); err != nil || got.Timeout != want.Timeout || got.Failover != want.Failover {
			t.Errorf("resumeParams(%v) = %+v, %v; want %+v", query, got, err, want)
		}
	}
	if _, err := resumeParams(url.Values{"failover": {"1"}}); err == nil {
		t.Error("failover without resume_timeout is accepted")
	}
}
