package trend

import "math/bits"

// Run times below 16 ms have a bin each. Above, each doubling has eight, so the middle of a bin is within 6.25 % of all
// that is in it. Stored buckets depend on these numbers.
const (
	binBits = 3
	// maxRuntimeMS is 49 days; longer run times count as this.
	maxRuntimeMS = 1<<32 - 1
	binCount     = (32 - binBits + 1) << binBits
)

func binOf(ms int64) int {
	shift := max(bits.Len64(uint64(ms))-binBits-1, 0)
	return shift<<binBits + int(ms>>shift)
}

func middleOf(bin int) int64 {
	shift := max(bin>>binBits-1, 0)
	return int64(bin-shift<<binBits)<<shift + (1<<shift)/2
}

// histogram counts run times by bin. Two merge by adding, which percentiles do not.
type histogram []int64

func (h *histogram) grow(bins int) {
	if bins > len(*h) {
		*h = append(*h, make([]int64, bins-len(*h))...)
	}
}

func (h *histogram) observe(ms int64) {
	bin := binOf(ms)
	h.grow(bin + 1)
	(*h)[bin]++
}

func (h *histogram) add(other histogram) {
	h.grow(len(other))
	for bin, n := range other {
		(*h)[bin] += n
	}
}

// at returns the run time of the given rank, which begins at 1.
func (h histogram) at(rank int64) int64 {
	for bin, n := range h {
		if rank -= n; rank <= 0 {
			return middleOf(bin)
		}
	}
	return 0
}

// appendTo encodes the number of the first bin in use, and the counts from there on.
func (h histogram) appendTo(b []byte) []byte {
	first := 0
	for first < len(h) && h[first] == 0 {
		first++
	}
	b = appendNumber(b, int64(first))
	for _, n := range h[first:] {
		b = appendNumber(b, n)
	}
	return b
}

func (h *histogram) addEncoded(b []byte) error {
	d := decoder{rest: b}
	for bin := d.number(); d.more(); bin++ {
		if bin >= binCount {
			d.fail()
			break
		}
		h.grow(int(bin) + 1)
		(*h)[bin] += d.number()
	}
	return d.err()
}
