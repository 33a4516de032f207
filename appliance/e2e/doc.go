// Package e2e holds the tests that run a whole server in the test process and use it as its clients do.
package e2e
