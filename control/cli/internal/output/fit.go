package output

import (
	"slices"
	"strings"
	"unicode"
)

const (
	// minWidth is the narrowest terminal for which tables are made.
	minWidth = 60
	// minCell is the length to which cells can be shortened, and minText the room that is kept for the
	// last column, which has several lines if its text is longer.
	minCell = 12
	minText = 24
	// gap is the space between two columns.
	gap = 2
)

// fit returns the rows for a terminal with this width, and the width of each column. It omits the columns
// in spare, one after the other, and then shortens the others. The first row has the headings, if there
// are any.
func fit(rows [][]Cell, spare []string, width int) ([][]Cell, []int) {
	widths := columnWidths(rows)
	for _, name := range spare {
		if total(widths) <= width {
			return rows, widths
		}
		i := slices.IndexFunc(rows[0], func(c Cell) bool { return c.Text == name })
		if i < 0 {
			continue
		}
		for r := range rows {
			rows[r] = slices.Delete(slices.Clone(rows[r]), i, i+1)
		}
		widths = slices.Delete(widths, i, i+1)
	}
	shorten(widths, width)
	return rows, widths
}

func columnWidths(rows [][]Cell) []int {
	var widths []int
	for _, row := range rows {
		for i, c := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], textWidth(c.Text))
		}
	}
	return widths
}

func total(widths []int) int {
	sum := -gap
	for _, w := range widths {
		sum += w + gap
	}
	return sum
}

// shorten reduces the widths of the longest columns until the table fits, the last one first.
func shorten(widths []int, width int) {
	if len(widths) == 0 {
		return
	}
	last := &widths[len(widths)-1]
	*last = max(min(*last, minText), *last-max(0, total(widths)-width))
	for total(widths) > width {
		longest := 0
		for i := range widths[:len(widths)-1] {
			if widths[i] > widths[longest] {
				longest = i
			}
		}
		if widths[longest] <= minCell {
			*last = max(min(*last, minCell), *last-total(widths)+width)
			return
		}
		widths[longest]--
	}
}

// cut shortens a text in the middle, because the names of members often differ at the end only.
func cut(text string, width int) string {
	if textWidth(text) <= width {
		return text
	}
	runes := []rune(text)
	head, tail := 0, len(runes)
	for used := 1; head < tail; { // 1 is for the ellipsis
		next := runes[head]
		if head > len(runes)-tail {
			next = runes[tail-1]
		}
		if used += runeWidth(next); used > width {
			break
		}
		if head > len(runes)-tail {
			tail--
		} else {
			head++
		}
	}
	return string(runes[:head]) + "…" + string(runes[tail:])
}

// wrap splits a text into lines between words. A longer word stays whole, so that it can be copied.
func wrap(text string, width int) []string {
	if textWidth(text) <= width {
		return []string{text}
	}
	var lines []string
	line := ""
	for word := range strings.SplitSeq(text, " ") {
		if line != "" && textWidth(line)+1+textWidth(word) > width {
			lines = append(lines, line)
			line = word
			continue
		}
		if line != "" {
			line += " "
		}
		line += word
	}
	return append(lines, line)
}

func textWidth(text string) int {
	n := 0
	for _, r := range text {
		n += runeWidth(r)
	}
	return n
}

// runeWidth returns how many columns of a terminal a character occupies.
func runeWidth(r rune) int {
	switch {
	case r < 0x300:
		return 1
	case unicode.In(r, unicode.Mn, unicode.Me):
		return 0
	case unicode.In(r, unicode.Han, unicode.Hangul, unicode.Hiragana, unicode.Katakana),
		r >= 0x3000 && r <= 0x303e, r >= 0xff01 && r <= 0xff60, r >= 0x1f300 && r <= 0x1faff:
		return 2
	}
	return 1
}
