package cluster_test

import (
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
)

func TestService_UnusedNamesAreReleased(t *testing.T) {
	inGroup(t, "a", nil, func(t *testing.T, c *clustertest.Cluster) {
		a := c.Node("a")
		held := a.Service("work")
		must(a.Service("who").Request(t.Context(), nil))
		for i := range 100 {
			if _, err := a.Service(fmt.Sprint("job-", i)).Request(t.Context(), nil); !errors.Is(err, cluster.ErrNoProvider) {
				t.Fatalf("Request = %v, want ErrNoProvider", err)
			}
		}
		for i, want := range []int{102, 2, 2} {
			time.Sleep(70 * time.Second)
			runtime.GC()
			if got := len(a.Services()); got != want {
				t.Errorf("%d services after %d s, want %d", got, 70*(i+1), want)
			}
		}
		if got := callsOf(a.Service("who"), "a"); got != 1 {
			t.Errorf("the offered service has counted %d calls, want 1", got)
		}
		offerAllModes(t, a)
		c.Wait()
		if _, err := held.Request(t.Context(), nil); err != nil {
			t.Errorf("Request of the Service that the program holds: %v", err)
		}
		if a.Service("work") != held {
			t.Error("the name has a second Service")
		}
	})
}
