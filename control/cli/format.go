package cli

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"kith/control/cli/internal/output"
	"kith/control/internal/admin"
)

func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

func joinOrNone(list []string) string {
	if len(list) == 0 {
		return "none"
	}
	return strings.Join(list, ", ")
}

// formatDuration uses at most two units: 5s, 3m20s, 7h5m or 3 days.
func formatDuration(d time.Duration) string {
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%dm%ds", int(d.Minutes()), int(d.Seconds())%60)
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh%dm", int(d.Hours()), int(d.Minutes())%60)
	}
	return plural(int(d.Hours()/24), "day")
}

// formatAge is formatDuration, but "now" below one second.
func formatAge(d time.Duration) string {
	if d < time.Second {
		return "now"
	}
	return formatDuration(d)
}

func formatSeconds(s float64) string { return strings.TrimSuffix(fmt.Sprintf("%.1f", s), ".0") + "s" }

func formatMillis(ms float64) string {
	switch {
	case ms < 0.1:
		return fmt.Sprintf("%.3fms", ms)
	case ms < 10:
		return fmt.Sprintf("%.1fms", ms)
	}
	return fmt.Sprintf("%.0fms", ms)
}

// formatBytes uses three digits: 999 B, 1.50 kB or 20.0 MB.
func formatBytes(n int64) string {
	if n < 1000 {
		return fmt.Sprintf("%d B", n)
	}
	size, unit := float64(n)/1000, 0
	for ; size >= 999.5; unit++ {
		size /= 1000
	}
	digits := 2
	if size >= 99.95 {
		digits = 0
	} else if size >= 9.995 {
		digits = 1
	}
	return fmt.Sprintf("%.*f %cB", digits, size, "kMGTPE"[unit])
}

func formatDaysLeft(days int) string {
	switch {
	case days < 0:
		return "expired"
	case days == 0: // as for every certificate of a fleet
		return "less than a day left"
	}
	return plural(days, "day") + " left"
}

// formatDays is the short form of formatDaysLeft, for a column.
func formatDays(days int) string {
	if days == 0 {
		return "<1d"
	}
	return strconv.Itoa(days) + "d"
}

func optional[T any](v *T, format func(T) string) string {
	if v == nil {
		return ""
	}
	return format(*v)
}

// descending is the opposite of cmp.Compare.
func descending[T cmp.Ordered](a, b T) int { return cmp.Compare(b, a) }

// compareOptional sorts missing values last.
func compareOptional[T any](a, b *T, compare func(a, b T) int) int {
	switch {
	case a == nil && b == nil:
		return 0
	case a == nil:
		return 1
	case b == nil:
		return -1
	}
	return compare(*a, *b)
}

// addSPIFFEColumn adds a last column if a row is about a member that is known by its SPIFFE ID. Its name, which is its
// short id, stays in place, because scripts pass that to other commands.
func addSPIFFEColumn[T any](t *output.Table, rows []T, names func(*T) (name, label string)) {
	ids := make([]string, len(rows))
	for i := range rows {
		if name, label := names(&rows[i]); label != name {
			ids[i] = label
		}
	}
	if cmp.Or(ids...) == "" {
		return
	}
	t.Columns = append(t.Columns, output.Column{Name: "SPIFFE ID"})
	for i, id := range ids {
		t.Rows[i] = append(t.Rows[i], output.Cell{Text: id})
	}
}

func shortID(id string) string {
	if len(id) <= 12 {
		return id
	}
	return id[:6] + "…" + id[len(id)-5:]
}

// shortPeerID shortens an id as is usual in each network.
func shortPeerID(net admin.Network, id string) string {
	if net == admin.NetOpen {
		return id[:min(len(id), 8)]
	}
	return shortID(id)
}
