package input

import (
	"testing"

	"signalbox/appliance/kit/fault"
)

func TestNumericCursor(t *testing.T) {
	c := NumericCursor{Min: -1, Invalid: "invalid"}
	for in, want := range map[string]int64{"": 9, "0": 0, "-1": -1, "42": 42} {
		if got, err := c.Parse(in, 9); got != want || err != nil {
			t.Errorf("%q: %d, %v; want %d", in, got, err, want)
		}
	}
	for _, in := range []string{"-2", "x", " 1", "9223372036854775808"} {
		if _, err := c.Parse(in, 9); fault.Details(err)["field"] != "cursor" {
			t.Errorf("%q: %v, want an error about the cursor", in, err)
		}
	}
}
