package eventblock

import (
	"errors"
	"reflect"
	"slices"
	"testing"
)

var sample = []Event{
	{Task{7, "rq", "ä"}, 3, 1, 50, "task.sent", []byte(`{}`), 2},
	{Task{5, "rq", "b"}, 4, 2, 49, "task.received", []byte(`[1]`), 3},
	{Task{7, "rq", "ä"}, 6, 1, 49, "task.started", []byte{}, 0},
	{Task{5, "rq", "b"}, 7, 1, 51, "task.succeeded", []byte("\xff"), 1},
}

// Databases hold this form: it must stay readable.
const (
	sampleHeads = "\x04" + "\x0e\x04rq\x04ä" + "\x03\x04rq\x02b" +
		"\x08" + "\x06\x64\x00\x02\x00\x04" + "\x02\x01\x02\x04\x02\x06" + "\x04\x00\x01\x02\x04\x00" + "\x02\x04\x02\x02\x06\x02"
	samplePayloads = "{}[1]\xff"
)

func TestStoredForm(t *testing.T) {
	if got, err := Decode(compress([]byte(sampleHeads)), compress([]byte(samplePayloads))); err != nil || !reflect.DeepEqual(got, sample) {
		t.Errorf("%v, %v", got, err)
	}
}

func TestDamageNeverGivesOtherEvents(t *testing.T) {
	heads, payloads := Encode(sample)
	whole := slices.Concat(heads, payloads)
	for bit := range 8 * len(whole) {
		b := slices.Clone(whole)
		b[bit/8] ^= 1 << (bit % 8)
		if got, err := Decode(b[:len(heads)], b[len(heads):]); !errors.Is(err, ErrDamaged) && !reflect.DeepEqual(got, sample) {
			t.Errorf("bit %d: %v, %v", bit, got, err)
		}
	}
	for n := range heads {
		if _, err := DecodeHeads(heads[:n]); !errors.Is(err, ErrDamaged) {
			t.Errorf("cut to %d bytes: %v", n, err)
		}
	}
	for _, n := range []int{len(samplePayloads) - 1, len(samplePayloads) + 1, maxMaskedPayloads + 1} {
		if _, err := Decode(heads, compress(make([]byte, n))); !errors.Is(err, ErrDamaged) {
			t.Errorf("payloads of %d bytes: %v", n, err)
		}
	}
}

// FuzzDecode changes what is inside the compression, where the checksum does not help.
func FuzzDecode(f *testing.F) {
	f.Add([]byte(sampleHeads), []byte(samplePayloads))
	f.Fuzz(func(t *testing.T, heads, payloads []byte) {
		events, err := Decode(compress(heads), compress(payloads))
		if errors.Is(err, ErrDamaged) {
			return
		}
		if again, err := Decode(Encode(events)); err != nil || !reflect.DeepEqual(again, events) {
			t.Errorf("%v became %v, %v", events, again, err)
		}
	})
}
