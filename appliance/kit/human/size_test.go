package human

import (
	"errors"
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

func TestParseSize(t *testing.T) {
	for _, tt := range []struct {
		in   string
		want int64
		err  error
	}{
		{"0", 0, nil},
		{"7B", 7, nil},
		{" 8 KiB ", 8192, nil},
		{"", 0, ErrSize},
		{"KiB", 0, ErrSize},
		{"-1", 0, ErrSize},
		{"1.5KiB", 0, ErrSize},
		{"1kib", 0, ErrSize},
		{"1MB", 0, ErrSize},
		{"9007199254740992KiB", 0, ErrSizeTooLarge},
	} {
		if got, err := ParseSize(tt.in, map[string]int64{"B": 1, "KiB": 1024}); got != tt.want || !errors.Is(err, tt.err) {
			t.Errorf("%q: %d, %v; want %d, %v", tt.in, got, err, tt.want, tt.err)
		}
	}
}
