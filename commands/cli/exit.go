package cli

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"

	"signalbox/appliance/kit/fault"
	"signalbox/transport"
)

// Exit codes of the process. They are part of the interface: scripts branch on them.
const (
	ExitOK          = 0
	ExitFailed      = 1 // the work was tried and failed, or something broke
	ExitUsage       = 2 // wrong flags, arguments or input values
	ExitNotFound    = 3 // no such record, or not visible to this key
	ExitAuth        = 4 // missing, unknown or insufficient credential
	ExitConflict    = 5 // the present state does not allow it
	ExitUnreachable = 6 // nothing answered at the address
	ExitTimeout     = 7 // the awaited answer did not come in time
	ExitDegraded    = 8 // the server answers but cannot serve in full now: agent offline, rate limited, unready
)

// ExitCodesHelp is the text of `signalbox help exit-codes`.
const ExitCodesHelp = `Exit codes:
  0  ok
  1  failed
  2  usage: wrong flags, arguments or values
  3  not found
  4  authentication or permission
  5  conflict with the current state
  6  unreachable: no response from the address
  7  timed out waiting
  8  degraded: the server responds but cannot do everything now (agent offline, rate limited, not ready)`

// UsageError is a mistake in flags or arguments, found before or without asking the server.
type UsageError struct{ Err error }

func (e *UsageError) Error() string { return e.Err.Error() }
func (e *UsageError) Unwrap() error { return e.Err }

// Usagef returns a UsageError.
func Usagef(format string, args ...any) error {
	return &UsageError{Err: fmt.Errorf(format, args...)}
}

// UnreachableError says that no HTTP answer came from the target at all.
type UnreachableError struct {
	Target string
	Hint   string
	Err    error

	connected bool
}

func (e *UnreachableError) Error() string {
	if e.connected {
		return "connected to " + e.Target + ", but got " + e.Err.Error()
	}
	return "cannot reach " + e.Target + ": " + e.Err.Error()
}

func (e *UnreachableError) Unwrap() error { return e.Err }

// ExitError chooses the exit code itself, for outcomes that are not failures of the request: a command that failed on
// its agent, a broken audit chain, a degraded server.
type ExitError struct {
	Code int
	Msg  string
	Hint string
}

func (e *ExitError) Error() string { return e.Msg }

// Exitf returns an error that ends the process with the given code.
func Exitf(code int, format string, args ...any) *ExitError {
	return &ExitError{Code: code, Msg: fmt.Sprintf(format, args...)}
}

// ExitCode is the one mapping from an error to the process's exit code.
func ExitCode(err error) int {
	if err == nil {
		return ExitOK
	}
	var (
		exit        *ExitError
		usage       *UsageError
		unreachable *UnreachableError
	)
	switch {
	case errors.As(err, &exit):
		return exit.Code
	case errors.As(err, &usage):
		return ExitUsage
	case errors.As(err, &unreachable):
		return ExitUnreachable
	case errors.Is(err, context.Canceled):
		return ExitFailed
	}
	return transport.ClassOf(err).Exit // the one table of what a code means outside
}

// ExitName words an exit code that was chosen here, for the error document.
func ExitName(code int) string {
	switch code {
	case ExitUsage:
		return "usage"
	case ExitNotFound:
		return string(fault.NotFound)
	case ExitAuth:
		return string(fault.Forbidden)
	case ExitConflict:
		return string(fault.Conflict)
	case ExitUnreachable:
		return "unreachable"
	case ExitTimeout:
		return string(fault.Timeout)
	case ExitDegraded:
		return "degraded"
	}
	return "failed"
}

// HintOf is the next step worth suggesting after an error, "" when there is none.
func HintOf(err error) string {
	var (
		unreachable *UnreachableError
		exit        *ExitError
		api         *APIError
		authority   x509.UnknownAuthorityError
		hinted      *hintedError
	)
	switch {
	case errors.As(err, &hinted):
		return hinted.hint
	case errors.As(err, &exit):
		return exit.Hint
	case errors.As(err, &unreachable):
		return unreachable.Hint
	case errors.As(err, &api) && api.Hint != "":
		return api.Hint
	case errors.As(err, &api) && api.Fault.Retry > 0:
		return "try again in " + api.Fault.Retry.String()
	case errors.As(err, &authority):
		return hintAuthority
	}
	return ""
}

// WithHint gives an error a next step. Its message, exit code and JSON document stay the same.
func WithHint(err error, hint string) error {
	if hint == "" {
		return err
	}
	return &hintedError{err, hint}
}

type hintedError struct {
	error
	hint string
}

func (e *hintedError) Unwrap() error { return e.error }
