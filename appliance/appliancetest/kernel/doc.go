// Package kernel has the Linux calls of tests that must also compile for macOS. Call needs.Root or needs.Linux first.
package kernel
