package human

import "fmt"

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
