package console

import (
	"fmt"
	"slices"
	"strings"
)

// spark is a small bar chart for the partial "spark". It is two paths however many bars it has, as lists show a hundred.
type spark struct {
	Label    string
	Width    int
	All, Bad string
}

// sparkOf draws counts. bad is the part of each that is red, and may be nil. Zero is a stub, which any count exceeds.
func sparkOf(label string, all, bad []int64) spark {
	const pitch, height, least = 4, 24, 3
	top := slices.Max(append([]int64{1}, all...))
	bars := func(counts []int64, stubs bool) string {
		var b strings.Builder
		for i, n := range counts {
			if n > 0 {
				fmt.Fprintf(&b, "M%d %dv-%d", pitch*i+pitch/2, height, max(least, min(n, top)*height/top))
			} else if stubs {
				fmt.Fprintf(&b, "M%d %dv-1", pitch*i+pitch/2, height)
			}
		}
		return b.String()
	}
	return spark{Label: label, Width: pitch * len(all), All: bars(all, true), Bad: bars(bad, false)}
}
