package trend

import (
	"encoding/binary"
	"math/bits"
)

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

func (h *histogram) observe(ms, n int64) {
	bin := binOf(ms)
	h.grow(bin + 1)
	(*h)[bin] += n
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

// appendTo encodes the number of the first bin in use, the size of a count, and the counts from there on. They have one size
// because a month has millions of them, and varints take several times as long to add up.
func (h histogram) appendTo(b []byte) []byte {
	first, size := len(h), 1
	for bin, n := range h {
		if n != 0 {
			first = min(first, bin)
		}
		for bits.Len64(uint64(n)) > 8*size {
			size *= 2
		}
	}
	b = appendNumber(appendNumber(b, int64(first)), int64(size))
	for _, n := range h[first:] {
		b = binary.LittleEndian.AppendUint64(b, uint64(n))[:len(b)+size]
	}
	return b
}

func (h *histogram) addEncoded(b []byte) error {
	d := decoder{rest: b}
	first, size := d.number(), d.number()
	b = d.rest
	if size == 0 || first > binCount-int64(len(b))/size {
		d.fail()
		return d.err()
	}
	end := first + int64(len(b))/size
	h.grow(int(end))
	switch bins := (*h)[first:end]; size {
	case 1:
		for i := range bins {
			bins[i] += int64(b[i])
		}
	case 2:
		for i := range bins {
			bins[i] += int64(binary.LittleEndian.Uint16(b[2*i : 2*i+2 : 2*i+2]))
		}
	case 4:
		for i := range bins {
			bins[i] += int64(binary.LittleEndian.Uint32(b[4*i : 4*i+4 : 4*i+4]))
		}
	case 8:
		for i := range bins {
			bins[i] += int64(binary.LittleEndian.Uint64(b[8*i:]))
		}
	default:
		d.fail()
	}
	return d.err()
}
