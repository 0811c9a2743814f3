package dash

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/topic"
)

func TestStream_TopicLosesMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, func(n *cluster.Node) { n.Topics().Buffer = 1 << 20 }, "shop", "billing")
		s := &Server{Node: c.Node("billing")}
		before := s.shared.latest(s)
		sub, err := s.Node.Topics().Subscribe("orders*")
		if err != nil {
			t.Fatal(err)
		}
		defer sub.Close()
		time.Sleep(time.Second)
		for range 40 {
			if err := c.Node("shop").Topics().Publish(t.Context(), "orders\u202e", make([]byte, 100<<10)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Second)
		for range sub.Messages(t.Context()) {
			break
		}
		change := s.shared.latest(s).since(before)
		if len(change.Topics) != 1 || change.Topics[0].Topic != "orders?" || change.Topics[0].Lost == 0 || change.Topics[0].Subscriptions != 1 {
			t.Errorf("the topics are %+v", change.Topics)
		}
		if len(change.Problems) != 1 || change.Problems[0].Title != "billing loses messages of orders?: it reads too slowly" {
			t.Errorf("the problems are %+v", change.Problems)
		}
		if !strings.Contains(fmt.Sprint(change.Headline), "billing loses") { // a name keeps its case
			t.Errorf("the headline is %+v", change.Headline)
		}
	})
}

func TestTopicList_KeepsLossesAndBusyTopics(t *testing.T) {
	v := new(view)
	for i := range 1000 {
		v.topics = append(v.topics, topic.Stats{Topic: fmt.Sprintf("t%03d", i), Rate: float64(i)})
	}
	v.topics[5].LastLoss.Time = time.Unix(1, 0)
	got := v.topicList()
	if len(got) != maxTopics || !slices.Equal([]string{got[0].Topic, got[1].Topic, got[99].Topic}, []string{"t005", "t901", "t999"}) {
		t.Errorf("topicList = %+v", got)
	}
}
