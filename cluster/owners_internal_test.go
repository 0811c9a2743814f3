package cluster

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kith/gossip"
	"kith/node"
	"kith/port"
)

// serviceOf returns a service whose node has joined these members.
func serviceOf(members []gossip.Member) *Service {
	s := &Service{name: "cache", changed: make(chan struct{}), joined: true}
	s.updateLocked(members)
	return s
}

func cacheMembers(names ...string) (members []gossip.Member) {
	for i, name := range names {
		members = append(members, gossip.Member{
			ID: node.ID{byte(i), byte(i >> 8)}, Generation: 1, Name: name, State: gossip.Alive,
			Ports: []gossip.Port{{Number: 7, Mode: uint8(port.Request), Name: "cache"}},
		})
	}
	return members
}

func TestOwners_Vectors(t *testing.T) {
	page, err := os.ReadFile("../docs/WIRE.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile("(?m)^\\| `\"(.*)\"` \\| `(\\w{16})` \\| `(\\w{16})` \\| ([a-e ]+) \\|").FindAllStringSubmatch(string(page), -1)
	if len(rows) < 6 {
		t.Fatalf("docs/WIRE.md has %d test vectors for owners, want at least 6", len(rows))
	}
	s := serviceOf(cacheMembers("a", "b", "c", "d", "e"))
	for _, row := range rows {
		key, want := row[1], row[2:]
		var order []string
		for _, p := range s.Owners(key) {
			order = append(order, p.Name)
		}
		hash := hashText(key)
		got := []string{fmt.Sprintf("%016x", hash), fmt.Sprintf("%016x", score(hashText("a"), hash)), strings.Join(order, " ")}
		if !slices.Equal(got, want) {
			t.Errorf("key %q: hash, score and order = %q, want %q", key, got, want)
		}
	}
}

// Similar names and keys are spread evenly, and so are the keys of a member that fails.
func TestOwners_Balance(t *testing.T) {
	s := serviceOf(cacheMembers("web-1", "web-2", "web-3", "web-4", "web-5"))
	pairs := map[[2]string]int{}
	for i := range 20000 {
		owners := s.Owners(fmt.Sprint("user:", i))
		pairs[[2]string{owners[0].Name, owners[1].Name}]++
	}
	for pair, keys := range pairs {
		if keys < 880 || keys > 1120 { // four standard deviations
			t.Errorf("%v are the first owners of %d keys, want about 1000", pair, keys)
		}
	}
}

func TestOwners_SameNameAndSeveralPorts(t *testing.T) {
	members := cacheMembers("a", "a", "a", "a")
	members[1].Generation = 2
	members[2].Ports = []gossip.Port{
		{Number: 1, Mode: uint8(port.Send), Name: "cache"},
		{Number: 2, Mode: uint8(port.Request), Name: "other"},
		{Number: 3, Mode: uint8(port.Request), Name: "cache"},
		{Number: 4, Mode: uint8(port.Request), Name: "cache"},
	}
	members[3].State = gossip.Left
	want := []Provider{{members[1].Ref(), "a", 7, 0}, {members[0].Ref(), "a", 7, 0}, {members[2].Ref(), "a", 3, 0}}
	if got := serviceOf(members).Owners("key"); !slices.Equal(got, want) {
		t.Errorf("Owners() = %v, want %v", got, want)
	}
}

func BenchmarkOwners(b *testing.B) {
	for _, size := range []int{5, 100, 1000} {
		var names []string
		for i := range size {
			names = append(names, fmt.Sprint("web-", i))
		}
		s := serviceOf(cacheMembers(names...))
		b.Run(fmt.Sprint("Owners/", size), func(b *testing.B) {
			for b.Loop() {
				s.Owners("user:42")
			}
		})
		b.Run(fmt.Sprint("RequestKey/", size), func(b *testing.B) {
			for b.Loop() {
				s.chooseOwner(hashText("user:42"), nil)
			}
		})
	}
}
