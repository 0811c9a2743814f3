package dash

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/port"
)

func searchDevices(t *testing.T, s *Server, text string) (found foundDevices) {
	t.Helper()
	w := httptest.NewRecorder()
	s.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/api/v1/light?find="+text, nil))
	if err := json.Unmarshal(w.Body.Bytes(), &found); err != nil {
		t.Fatal(err)
	}
	return found
}

func TestLight_CountedAndFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		names := []string{"hub", "dev-1"}
		for i := range maxDevices {
			names = append(names, fmt.Sprint("a-dev-1", i))
		}
		sensor := port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) { return nil, nil })
		c := clustertest.Start(t, func(n *cluster.Node) {
			n.Light = n.Name != "hub"
			if err := n.Handle(1, "sensor", port.Request, sensor); err != nil {
				t.Fatal(err)
			}
		}, names...)
		s := &Server{Node: c.Node("hub")}
		before, killed := s.shared.latest(s), time.Now()
		c.Kill("a-dev-17")
		time.Sleep(2 * time.Minute)

		o := s.shared.latest(s)
		if got, want := o.since(before).Fleet, (&Fleet{20, 1, map[string]int{"hub": 20}}); !reflect.DeepEqual(got, want) {
			t.Errorf("the stream has the counts %+v, want %+v", got, want)
		}
		if o.Headline.Level != OK || len(o.Members) != 1 || len(o.Events)+len(o.Steps) > 0 || o.Services[0].Total != 21 {
			t.Errorf("overview = %+v, want one healthy member, no events, and the providers that are online", o)
		}
		if found := searchDevices(t, s, "DEV-1"); found.Total != 21 || len(found.Members) != maxDevices || found.Members[0].Name != "dev-1" {
			t.Errorf("found %+v, want 20 of 21 with dev-1 first", found)
		}
		if found := searchDevices(t, s, c.Node("dev-1").ID().ID.Short()); found.Total != 1 || found.Members[0].Name != "dev-1" {
			t.Errorf("found %+v by the beginning of an id, want dev-1", found)
		}
		if first := searchDevices(t, s, "").Members[0]; first.Host != "hub" || first.Offline.Sub(killed).Abs() > time.Second {
			t.Errorf("the first device is %+v, want the one that is offline since %v", first, killed)
		}
	})
}
