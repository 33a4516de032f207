package input

import (
	"math"
	"strconv"
	"strings"
	"testing"

	"signalbox/appliance/kit/human"
)

func TestSize(t *testing.T) {
	for text, want := range map[string]int64{"0": 0, "10": 10, "010": 10, "+7B": 7, "10GB": 1e10, " 10 GB ": 1e10, "10gb": 1e10, "10\u00a0GB": 1e10,
		"10G": 10 << 30, "10Gi": 10 << 30, "1.5GiB": 3 << 29, "1.0 GiB": 1 << 30, ".5k": 512, "1KB": 1000, "2TB": 2e12, "4.35MB": 4350000,
		"4.1MB": 4100000, "2e": 2 << 60, "9223372036854775807": math.MaxInt64} {
		if got, err := Size(text); got != want || err != nil {
			t.Errorf("%q: %d, %v; want %d", text, got, err, want)
		}
	}
	for text, want := range map[string]string{"": "such as", "GiB": "such as", "-1": "such as", "1.5": "such as", "1e3": "such as", "10%": "such as",
		"1iB": "such as", "0.0001kB": "such as", "1.000.000kB": "such as", "1GB/s": "such as", "1,5GiB": "comma", "1,500": "comma", "8EiB": "below"} {
		if _, err := Size(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestRate(t *testing.T) {
	for text, want := range map[string]int64{"20MB": 2e7, "20mb/s": 2e7, "1.5 MiB/s": 3 << 19, "100Mb/s": 0, "100 mbit": 0, "1Gbps": 0} {
		if got, err := Rate(text); got != want || (want == 0) != (err != nil && strings.Contains(err.Error(), "not bits")) {
			t.Errorf("%q: %d, %v; want %d", text, got, err, want)
		}
	}
}

// FuzzSize also checks that sizes can be typed as they are printed.
func FuzzSize(f *testing.F) {
	for _, text := range []string{"1.5GiB", "10 gb", "8192", ".5k"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		n, err := Size(text)
		if plain, bad := strconv.ParseUint(text, 10, 63); n < 0 || bad == nil && len(text) <= 40 && (err != nil || n != int64(plain)) {
			t.Fatalf("%q: %d, %v", text, n, err)
		}
		if rate, err := Rate(text + "/s"); err == nil && rate != n {
			t.Errorf("%q is %d, but %d per second", text, n, rate)
		}
		printed := human.Size(uint64(n))
		if again, err := Size(printed); n < 1<<62 && (err != nil || max(again-n, n-again) > n/19) {
			t.Errorf("%d is printed as %q and read as %d, %v", n, printed, again, err)
		}
	})
}
