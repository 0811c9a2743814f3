//go:build linux

package main

import (
	"fmt"
	"time"
)

// meteredKeys is the setting for metered links in docs/MEMBERSHIP.md.
const meteredKeys = `"profile": "fast", "heartbeat_interval": 15000, "max_interval": 30000`

func meteredSites() []site {
	return append(homes(3, home), site{members: "home", router: home, metered: true}, site{members: "mobile", router: mobile, metered: true})
}

// testMetered reads the counters of the interfaces, which include 14 bytes of Ethernet in each packet. Calls must
// work afterwards on the expected paths.
func testMetered(l *lab) {
	l.startAll()
	time.Sleep(3 * time.Minute) // sessions rest two minutes after their last use
	start, before := time.Now(), l.sent()
	time.Sleep(3 * time.Minute)
	for i, n := range l.sent() {
		m := l.members[i]
		monthly := float64(n-before[i]) / time.Since(start).Hours() * 24 * 30 / 1e9
		l.result.Notes = append(l.result.Notes, fmt.Sprintf("%s sends %.2f GB a month", m.name, monthly))
		if m.site.metered && monthly > 0.5 {
			l.fail("%s: sends %.2f GB a month, want at most 0.5", m.name, monthly)
		}
	}
	l.eachPair(l.testModes)
	l.checkPaths()
	l.checkEvents()
}
