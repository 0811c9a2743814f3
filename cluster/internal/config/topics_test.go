package config_test

import (
	"reflect"
	"strings"
	"testing"

	"kith/topic"
)

func TestFromLayers_AllowTopics(t *testing.T) {
	id := strings.Repeat("0f", 32)
	c := mustRead(t, "{"+required+`, "allow_topics": {"orders.*": {"publish": ["shop-*"], "subscribe": []}, "a.publish": {}},
		"open": {"allow_topics": {"chat": {"publish": ["`+id+`"]}}}}`)
	want := map[string]topic.Access{"orders.*": {Publish: []string{"shop-*"}, Subscribe: []string{}}, "a.publish": {}}
	if !reflect.DeepEqual(c.AllowTopics, want) { // an empty list differs from a missing one
		t.Errorf("AllowTopics = %#v", c.AllowTopics)
	}
	if !reflect.DeepEqual(c.Open.AllowTopics, map[string]topic.Access{"chat": {Publish: []string{id}}}) {
		t.Errorf("Open.AllowTopics = %#v", c.Open.AllowTopics)
	}
	for extra, want := range map[string]string{
		`"allow_topics": []`:                                    `allow_topics: []: must be {"topic`,
		`"allow_topics": {"a*b": {}}`:                           "allow_topics.a*b: {}: must be for a topic",
		`"allow_topics": {"": {}}`:                              "must be for a topic",
		`"allow_topics": {"t": {}, "t": {}}`:                    "allow_topics.t: {}: is set twice",
		`"allow_topics": {"t": ["a"]}`:                          "must be an object",
		`"allow_topics": {"t": null}`:                           "must be an object",
		`"allow_topics": {"t": {"pub": []}}`:                    "allow_topics.t.pub: []: is not a key of a topic",
		`"allow_topics": {"t": {"publish": "a"}}`:               "must be a list",
		`"allow_topics": {"t": {"publish": null}}`:              "must be a list",
		`"allow_topics": {"t": {"publish": [], "publish": []}}`: "allow_topics.t.publish: []: is set twice",
		`"open": {"allow_topics": {"t": {"subscribe": []}}}`:    "cannot be enforced",
		`"open": {"allow_topics": {"t": {"publish": ["ann"]}}}`: "a whole id",
	} {
		if got := firstProblem(t, "{"+required+", "+extra+"}"); !strings.Contains(got, want) {
			t.Errorf("%s: the first problem = %s, want %s", extra, got, want)
		}
	}
}
