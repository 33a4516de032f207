package bind

import (
	"fmt"
	"reflect"
)

const (
	escapedChar = len(`\ud83d\ude00`) // how Python's json.dumps writes a character outside the basic plane
	escapedByte = len(`\u003c`)       // how Go's encoder writes "<"
	shortValue  = 128                 // a number, an id, a time, a word: any scalar that states no length
	layout      = 24                  // quotes, separators and indentation around one value
)

// MaxSize is the size in bytes of the largest JSON text that keeps the stated rules of a request type, however it is escaped.
// It fails for a list or a raw value that states no bound.
func MaxSize(t reflect.Type) (int64, error) { return maxSize(t, Rules{}) }

func maxSize(t reflect.Type, r Rules) (int64, error) {
	switch t = Elem(t); {
	case r.Reserve > 0:
		return r.Reserve, nil
	case r.Bytes > 0:
		return r.Bytes * int64(escapedByte), nil
	case IsRaw(t), t.Kind() == reflect.Slice && r.Max == nil:
		return 0, fmt.Errorf("a %s must state a limit", t)
	case t.Kind() == reflect.String && r.Max != nil:
		return *r.Max * int64(escapedChar), nil
	case t.Kind() == reflect.Slice:
		n, err := maxSize(t.Elem(), r.OfItems())
		return *r.Max * (n + layout), err
	case t.Kind() == reflect.Struct:
		sum := int64(layout)
		for _, f := range Fields(t) {
			n, err := maxSize(f.Type, f.Stated)
			if err != nil {
				return 0, fmt.Errorf("%s: %w", f.Name, err)
			}
			sum += int64(len(f.Name)) + layout + n
		}
		return sum, nil
	}
	return shortValue, nil
}
