package argument

import (
	"bytes"
	"slices"

	"signalbox/appliance/kit/rawjson"
)

// Unmask puts the stored secrets back into edited arguments. shown and real are the stored ones, masked and whole. ok is false if
// a mask does not stand for exactly one stored value: a guess could send one account's password to another.
func Unmask(edited, shown, real []byte) (whole []byte, ok bool) {
	if !HasMask(edited) {
		return edited, true
	}
	var roots []rawjson.Value
	for _, text := range [][]byte{edited, shown, real} {
		doc, err := rawjson.Parse(text)
		if err != nil {
			return nil, false
		}
		defer doc.Release()
		roots = append(roots, doc.Root())
	}
	return unmask(roots[0], roots[1], roots[2])
}

func unmask(edited, shown, real rawjson.Value) ([]byte, bool) {
	switch {
	case !HasMask(edited.Raw()):
		return bytes.Clone(edited.Raw()), true
	case !real.Exists() || edited.Kind() != shown.Kind():
		return nil, false
	case canonical(edited) == canonical(shown):
		return bytes.Clone(real.Raw()), true
	case edited.Kind() == rawjson.Object:
		return unmaskObject(edited, shown, real)
	case edited.Kind() == rawjson.Array:
		return unmaskList(edited, shown, real)
	}
	return nil, false // the text around a mask was changed
}

func unmaskObject(edited, shown, real rawjson.Value) ([]byte, bool) {
	var members [][]byte
	for name, v := range edited.EachMember() {
		key := string(name)
		quoted := rawjson.AppendString(nil, key)
		if HasMask(quoted) {
			return nil, false
		}
		value, ok := unmask(v, shown.Get(key), real.Get(key))
		if !ok {
			return nil, false
		}
		members = append(members, slices.Concat(quoted, []byte(":"), value))
	}
	return slices.Concat([]byte("{"), bytes.Join(members, []byte(",")), []byte("}")), true
}

// unmaskList matches elements by position if only one was edited. Otherwise they may have moved, and each masked one must be
// unchanged and unique.
func unmaskList(edited, shown, real rawjson.Value) ([]byte, bool) {
	now, before := canonicalElements(edited), canonicalElements(shown)
	byPosition := differInOnePlace(now, before)
	var elements [][]byte
	for i, v := range edited.Each() {
		if !HasMask(v.Raw()) {
			elements = append(elements, v.Raw())
			continue
		}
		from := i
		if !byPosition {
			if !occursOnce(now, now[i]) || !occursOnce(before, now[i]) {
				return nil, false
			}
			from = slices.Index(before, now[i])
		}
		value, ok := unmask(v, shown.Index(from), real.Index(from))
		if !ok {
			return nil, false
		}
		elements = append(elements, value)
	}
	return slices.Concat([]byte("["), bytes.Join(elements, []byte(",")), []byte("]")), true
}

func canonical(v rawjson.Value) string { return string(rawjson.AppendCanonical(nil, v)) }

func canonicalElements(list rawjson.Value) (elements []string) {
	for _, v := range list.Each() {
		elements = append(elements, canonical(v))
	}
	return elements
}

func differInOnePlace(a, b []string) bool {
	if len(a) != len(b) {
		return false
	}
	places := 0
	for i := range a {
		if a[i] != b[i] {
			places++
		}
	}
	return places == 1
}

func occursOnce(list []string, element string) bool {
	first := slices.Index(list, element)
	return first >= 0 && !slices.Contains(list[first+1:], element)
}
