package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// leftOut is what a run did not test. A test is listed as "package test", also if only one of its subtests was skipped.
type leftOut struct {
	packages []string // too slow as a whole
	slow     []string // skipped under -short
	root     []string // skipped for want of root
}

func (l leftOut) sentence() string {
	packages := strings.ReplaceAll(strings.Join(l.packages, ", "), "signalbox/", "")
	return fmt.Sprintf("Left out: %d slow tests, and the packages %s. `make test-all` runs them too.", len(l.slow), packages)
}

// save appends, because the quick and the slow run both find tests that need root.
func (l leftOut) save(dir string) error {
	return errors.Join(
		appendLines(filepath.Join(dir, "slow"), slices.Concat(l.packages, l.slow)),
		appendLines(filepath.Join(dir, "root"), l.root),
	)
}

func appendLines(path string, lines []string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	var text strings.Builder
	for _, line := range lines {
		fmt.Fprintln(&text, line)
	}
	_, err = file.WriteString(text.String())
	return errors.Join(err, file.Close())
}

func appendNew(names []string, name string) []string {
	if slices.Contains(names, name) {
		return names
	}
	return append(names, name)
}
