package trend

import (
	"encoding/binary"

	"signalbox/appliance/kit/fault"
)

// Journal rows and buckets are sequences of unsigned varints and of byte strings with their length in front.

func appendNumber(b []byte, n int64) []byte { return binary.AppendUvarint(b, uint64(n)) }

func appendBytes[T string | []byte](b []byte, s T) []byte {
	return append(appendNumber(b, int64(len(s))), s...)
}

// decoder reads from the front. After the first malformed value it gives zeros, and err reports it.
type decoder struct {
	rest []byte
	bad  bool
}

func (d *decoder) more() bool { return len(d.rest) > 0 }

func (d *decoder) fail() { d.rest, d.bad = nil, true }

func (d *decoder) err() error {
	if d.bad {
		return fault.New(fault.Internal, "the stored trends are malformed")
	}
	return nil
}

func (d *decoder) number() int64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 || int64(v) < 0 {
		d.fail()
		return 0
	}
	d.rest = d.rest[n:]
	return int64(v)
}

func (d *decoder) bytes() []byte {
	n := d.number()
	if n > int64(len(d.rest)) {
		d.fail()
		return nil
	}
	b := d.rest[:n]
	d.rest = d.rest[n:]
	return b
}
