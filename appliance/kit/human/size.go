package human

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"
)

// Size writes bytes in the largest binary unit that fits: "44 B", "1.5 GiB".
func Size(n uint64) string { return SizeUpTo(n, 1<<60) }

// SizeUpTo is Size with no unit of more than maxUnit bytes.
func SizeUpTo[N int64 | uint64](n, maxUnit N) string {
	if n < 1024 {
		return fmt.Sprintf("%d B", n)
	}
	unit, prefix := N(1024), 0
	for unit < maxUnit && n/unit >= 1024 {
		unit *= 1024
		prefix++
	}
	return fmt.Sprintf("%.1f %ciB", float64(n)/float64(unit), "KMGTPE"[prefix])
}

// The errors of ParseSize.
var (
	ErrSize         = errors.New("not a size")
	ErrSizeTooLarge = errors.New("size is too large")
)

// ParseSize reads a whole number of bytes, or of one of the units, which map a suffix to its bytes.
func ParseSize(text string, units map[string]int64) (int64, error) {
	text = strings.TrimSpace(text)
	number, unit := strings.TrimRightFunc(text, unicode.IsLetter), int64(1)
	if suffix := text[len(number):]; suffix != "" {
		unit = units[suffix]
	}
	n, err := strconv.ParseInt(strings.TrimSpace(number), 10, 64)
	switch {
	case err != nil || n < 0 || unit == 0:
		return 0, ErrSize
	case n > math.MaxInt64/unit:
		return 0, ErrSizeTooLarge
	}
	return n * unit, nil
}
