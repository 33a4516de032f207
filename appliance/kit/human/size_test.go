package human

import (
	"math"
	"testing"
)

func TestSize(t *testing.T) {
	for _, tt := range [][2]string{
		{Size(1023), "1023 B"},
		{Size(1536), "1.5 KiB"},
		{Size(1 << 20), "1.0 MiB"},
		{Size(math.MaxUint64), "16.0 EiB"},
		{SizeUpTo[int64](1<<40, 1<<30), "1024.0 GiB"},
		{SizeUpTo[int64](-2048, 1<<30), "-2048 B"},
	} {
		if tt[0] != tt[1] {
			t.Errorf("got %q, want %q", tt[0], tt[1])
		}
	}
}
