// Package human formats counts, durations and sizes for people, and parses the sizes that they type.
package human

import "fmt"

type integer interface {
	~int | ~int64 | ~uint32 | ~uint64
}

// Count is a number with a regular noun: "1 task", "2 tasks".
func Count[N integer](n N, noun string) string { return Plural(n, noun, noun+"s") }

// Plural is a number with the words that agree with it: "1 copy is", "2 copies are".
func Plural[N integer](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
