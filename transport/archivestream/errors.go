package archivestream

import (
	"errors"
	"io"
	"net"
	"os"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/kit/fault"
)

// broken is a failure of the way between the daemons: see work.IsBroken.
func broken(format string, args ...any) *fault.Error {
	return backend.Fail("TRANSFER_INTERRUPTED", format, args...)
}

func violation(format string, args ...any) error {
	return broken("the other daemon broke the protocol of the stream with "+format, args...)
}

// cut is a failed read or write.
func cut(err error) error { return broken("the stream ended: %s", reason(err)).With("cut", true) }

// isCut reports an error that a new stream may not have.
func isCut(err error) bool { return fault.Details(err)["cut"] != nil }

// reason words an error of the network for a person.
func reason(err error) string {
	var own *fault.Error
	var op *net.OpError
	var timeout net.Error
	switch {
	case errors.As(err, &own):
		return own.Msg
	case errors.Is(err, os.ErrDeadlineExceeded), errors.As(err, &timeout) && timeout.Timeout():
		return "no answer in time"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the other side closed the connection"
	case errors.As(err, &op):
		return op.Err.Error() // without the addresses, whose port is new each time
	}
	return err.Error()
}
