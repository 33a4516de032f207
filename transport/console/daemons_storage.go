package console

import (
	"fmt"
	"strings"

	"signalbox/transport/api/shape"
)

const storageDays = 90

type storageRow struct{ shape.Storage }

func (s storageRow) Used() uint64 { return s.TotalBytes - min(s.FreeBytes, s.TotalBytes) }

// storageCurve is the use of a disk by day. Its coordinates are days, and thousandths of the disk from the top.
type storageCurve struct {
	Days       int
	Line, Text string
}

// Curve is nil until there are two days.
func (s storageRow) Curve() *storageCurve {
	if len(s.History) < 2 {
		return nil
	}
	first, last := s.History[0], s.History[len(s.History)-1]
	c := &storageCurve{}
	var points []string
	for _, d := range s.History {
		c.Days = int(d.Day.Std().Sub(first.Day.Std()).Hours() / 24)
		points = append(points, fmt.Sprintf("%d %.0f", c.Days, 1000*float64(d.FreeBytes)/float64(max(d.TotalBytes, 1))))
	}
	c.Line = "M" + strings.Join(points, "L")
	used := func(d shape.StorageDay) float64 { return float64(d.TotalBytes) - float64(d.FreeBytes) }
	grown, within := used(last)-used(first), " in "+count(c.Days, "day")+"."
	switch {
	case grown == 0:
		c.Text = "No change" + within
	case grown < 0:
		c.Text = size(-grown) + " less used" + within
	default:
		c.Text = size(grown) + " more used" + within
		if left := float64(last.FreeBytes) / grown * float64(c.Days); c.Days >= 7 && left < 365 {
			c.Text += " At this pace it is full in about " + count(max(1, int(left)), "day") + "."
		}
	}
	return c
}
