package cli

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"signalbox/appliance/kit/fault"
)

func TestEveryFaultHasAnExitCode(t *testing.T) {
	t.Parallel()
	want := map[fault.Code]int{
		fault.Internal: ExitFailed, fault.Invalid: ExitUsage, fault.Unauthenticated: ExitAuth, fault.Forbidden: ExitAuth,
		fault.IPDenied: ExitAuth, fault.ProjectInactive: ExitAuth, fault.NotFound: ExitNotFound, fault.Conflict: ExitConflict,
		fault.Stale: ExitConflict, fault.TooLarge: ExitUsage, fault.RateLimited: ExitDegraded, fault.Incompatible: ExitFailed,
		fault.AdapterError: ExitFailed, fault.AgentOffline: ExitDegraded, fault.Timeout: ExitTimeout,
		fault.Unavailable: ExitDegraded, fault.Canceled: ExitFailed, fault.OutcomeUnknown: ExitFailed,
		fault.Corrupt: ExitFailed, fault.Gone: ExitNotFound,
	}
	for _, code := range fault.All() {
		err := fmt.Errorf("do it: %w", fault.New(code, "no"))
		if got, ok := want[code]; !ok || ExitCode(err) != got {
			t.Errorf("%s exits with %d, want %d (listed: %t)", code, ExitCode(err), got, ok)
		}
	}
}

func TestExitCodesOfOwnErrors(t *testing.T) {
	t.Parallel()
	tests := []struct {
		err  error
		want int
	}{
		{nil, ExitOK},
		{errors.New("anything"), ExitFailed},
		{Usagef("flag"), ExitUsage},
		{&UsageError{Err: fault.New(fault.NotFound, "no")}, ExitUsage},
		{fmt.Errorf("ask: %w", &UnreachableError{Err: errors.New("refused")}), ExitUnreachable},
		{Exitf(ExitTimeout, "late"), ExitTimeout},
		{context.Canceled, ExitFailed},
	}
	for _, tt := range tests {
		if got := ExitCode(tt.err); got != tt.want {
			t.Errorf("%v exits with %d, want %d", tt.err, got, tt.want)
		}
	}
}
