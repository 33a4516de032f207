// Package e2e tests the real binary in its own process: kill loops, the soak test, the benchmarks of docs/dev/benchmarks.md and,
// with the build tag interop, its work with third-party software.
package e2e
