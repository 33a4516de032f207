package retry

import "hash/crc32"

// The search index has keys of each task's arguments beside its words, so a resend is found however many tasks came in between.
// They are stored: a change to them, or to inCommonForm, needs a migration that makes all segments stale.

// callKeys are hashes of a call's name and parts of its arguments. Different calls may have the same.
type callKeys struct {
	text      uint32
	values    uint32   // in any order, by position or by keyword
	shortened []uint32 // values without each one in turn, as when a default is left out
	opaque    uint32   // stands for all arguments of that name that cannot be read
}

func hashOf(text string) uint32 { return crc32.ChecksumIEEE([]byte(text)) }

func (c call) keys() callKeys {
	k := callKeys{text: hashOf(c.name + " " + c.arguments), values: hashOf(c.name), opaque: ^hashOf(c.name)}
	for _, v := range c.values {
		k.values += hashOf(v)
	}
	if len(c.values) > 1 {
		for _, v := range c.values {
			k.shortened = append(k.shortened, k.values-hashOf(v))
		}
	}
	return k
}

// IndexKeys returns the hashes under which the search index lists a task, given its stored arguments.
func IndexKeys(name string, args, kwargs []byte) []uint32 {
	c := call{name: name}
	c.setArguments(args, kwargs)
	if len(c.values) == 0 {
		return nil
	}
	k := c.keys()
	listed := []uint32{k.text, k.values}
	for _, key := range k.shortened {
		listed = append(listed, ^key) // inverted, or two calls that differ in one value would meet
	}
	if c.isOpaque {
		listed = append(listed, k.opaque)
	}
	return listed
}

// twinKeys are those of the tasks with the call's values, with one more or one less, or with values that cannot be read.
func (c call) twinKeys() []uint32 {
	k := c.keys()
	return append(k.shortened, k.text, k.values, ^k.values, k.opaque)
}
