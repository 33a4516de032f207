// Package testkit has the small helpers that tests share. It imports nothing of Signalbox, so every test can use it.
package testkit

import (
	"testing"
	"time"
)

// Timeout is how long a test waits for something that must happen. It allows for a very busy machine.
const Timeout = 2 * time.Minute

// NoError fails the test at the first error.
func NoError(t testing.TB, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

// Must returns the value, or panics with the error.
func Must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Eventually polls the condition and fails the test unless it becomes true within Timeout.
func Eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	if !Within(Timeout, condition) {
		t.Fatalf("timed out after %v: %s", Timeout, what)
	}
}

// Within reports whether the condition comes true in that time.
func Within(limit time.Duration, condition func() bool) bool {
	for end := time.Now().Add(limit); !LookOnce(condition); {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// LookOnce asks the condition once, and pauses when it does not hold: the longer, the more the asking took, so that a test that
// waits leaves the processors to what it waits for.
func LookOnce(condition func() bool) bool {
	begun := time.Now()
	if condition() {
		return true
	}
	time.Sleep(min(2*time.Millisecond+8*time.Since(begun), 100*time.Millisecond))
	return false
}
