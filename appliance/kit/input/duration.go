package input

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

// ErrDuration is the refusal of a text that is not a duration.
var ErrDuration = errors.New("must be a duration with a unit, such as 30s, 5m, 12h or 2d")

// Duration reads a length of time: "90s", "1h30m", "1.5h", with whole days of 24 hours in front if wanted ("1d12h"). A bare
// number other than 0 is refused, because its unit would be a guess. The result may be negative; the caller checks its range.
func Duration(text string) (time.Duration, error) {
	text, negative := strings.CutPrefix(strings.TrimSpace(text), "-")
	if !negative {
		text = strings.TrimPrefix(text, "+")
	}
	var days time.Duration
	if before, after, ok := strings.Cut(text, "d"); ok {
		n, err := strconv.ParseUint(before, 10, 32)
		if err != nil || n > uint64(math.MaxInt64/day) {
			return 0, ErrDuration
		}
		if days, text = time.Duration(n)*day, after; text == "" {
			text = "0"
		}
	}
	d, err := time.ParseDuration(text)
	if err != nil || strings.ContainsAny(text, "+-") || days > math.MaxInt64-d {
		return 0, ErrDuration
	}
	if negative {
		return -days - d, nil
	}
	return days + d, nil
}
