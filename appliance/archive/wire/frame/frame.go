// Package frame checks and decodes the frames of the daemon protocol and the JSON files of a job directory
// (archive 2.2, 7.2). It is pure: bytes in, a message or the first failed check out. Checks 1 and 2, the type and length
// of a WebSocket frame, belong to the socket.
package frame

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"math"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid"
)

// Side is the sender of a frame.
type Side uint8

// The two sides of a connection.
const (
	FromClient Side = iota + 1
	FromControl
)

// Options say what a receiver knows of the connection a frame came from.
type Options struct {
	From       Side
	Registered bool // registration is complete; before it only a registration or its answer is valid

	// Client is the registered client; empty before registration on control. PeerMinor is the minor of the version the
	// peer registered with and OwnMinor the receiver's own; both count only if Registered is set.
	Client              string
	PeerMinor, OwnMinor uint32

	MaxChunkEntries int // entries of an inventory chunk; 0 is the highest a limit may be
	MaxCursors      int // cursors of a registration; 0 is the highest a limit may be
}

// Frame is a frame that passed the checks.
type Frame struct {
	Envelope *pb.Envelope

	// Refusal is set for a command that the receiver must answer with REJECTED and this error instead of doing anything
	// (archive 2.6): its command_id is valid, but something else of it is unknown or outside its rules. A command for another
	// client comes without one; the receiver decides on it.
	Refusal *pb.ErrorDetail
	// Partial tells, beside a Refusal, that the command had an unknown key or enum name, so that Envelope does not hold all
	// of it and a digest of its payload proves nothing: a repeat is a DUPLICATE whatever it holds.
	Partial bool
}

// senderOf is 0 for a payload that both sides send (archive 2.3).
func senderOf(e *pb.Envelope) Side {
	switch e.Payload.(type) {
	case *pb.Envelope_ProtocolError:
		return 0
	case *pb.Envelope_RegisterResponse, *pb.Envelope_RegisterRejected, *pb.Envelope_HeartbeatAck, *pb.Envelope_Command, *pb.Envelope_JobEventAck,
		*pb.Envelope_RouteUpdateAck, *pb.Envelope_CopyReportsAck, *pb.Envelope_BackupRequest:
		return FromControl
	}
	return FromClient
}

// Decode checks one frame in the order of archive 2.2, from check 3 on, and returns its envelope, or the first failed check. It
// needs no more memory than a fixed multiple of the frame. The stale generation of a registered client is no failed
// check: the receiver compares connection_generation and drops the frame.
func Decode(data []byte, o Options) (*Frame, *Violation) {
	o.MaxChunkEntries = cmp.Or(o.MaxChunkEntries, valid.MaxChunkEntries)
	if v := scan(data, bounds{int64(o.MaxChunkEntries), int64(cmp.Or(o.MaxCursors, valid.MaxActiveCursors))}); v != nil {
		return nil, withHeading(v, data)
	}
	f, v := parse(data, o)
	if v == nil {
		v = f.check(o)
	}
	if v != nil {
		return nil, withHeading(v, data)
	}
	return f, nil
}

// parse is check 5. What this version does not know is dropped only from a newer peer's frame, and from a command, which is refused.
func parse(data []byte, o Options) (*Frame, *Violation) {
	f := &Frame{Envelope: new(pb.Envelope)}
	err := protojson.Unmarshal(data, f.Envelope)
	if err == nil {
		return f, nil
	}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(data, f.Envelope); err != nil {
		return nil, violation(5, position(data, err), "a value that does not fit its field, or a second value for it")
	}
	f.Partial = f.Envelope.GetCommand() != nil
	if !f.Partial && !(o.Registered && o.PeerMinor > o.OwnMinor) {
		return nil, violation(5, position(data, err), "an unknown field or enum name")
	}
	return f, nil
}

// check is checks 7 and 8. It sets the Refusal of a command that can be answered.
func (f *Frame) check(o Options) *Violation {
	e := f.Envelope
	registers := e.GetRegisterRequest() != nil || e.GetRegisterResponse() != nil || e.GetRegisterRejected() != nil
	switch {
	case e.Payload == nil:
		return violation(7, -1, "no payload")
	case cmp.Or(senderOf(e), o.From) != o.From:
		return violation(8, -1, "a payload of the other direction")
	case o.Registered && registers:
		return violation(8, -1, "a registration after the registration")
	case !o.Registered && !registers:
		return violation(8, -1, "a payload before the registration")
	case o.Client != "" && e.ClientId != o.Client:
		return violation(8, -1, "client_id: must be the client of this connection")
	case o.Registered && e.Version.GetMinor() != o.PeerMinor:
		return violation(8, -1, "version: must be the one of the registration")
	}
	if v := unpackFiles(e.GetInventoryChunk().GetContentTree(), o.MaxChunkEntries); v != nil {
		return v
	}
	if err := valid.AsError(valid.Message(e)); err != nil {
		field, inCommand := strings.CutPrefix(err.Field, "command.")
		if !inCommand || field == "command_id" {
			return refused(err)
		}
		err.Field = field
		f.Refusal = err.Detail()
	}
	if f.Partial {
		f.Refusal = valid.Detail(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, "the command has a field or value that this version does not know")
	}
	return nil
}

func refused(err *valid.Error) *Violation {
	v := violation(8, -1, err.Error())
	if err.Code == pb.ErrorCode_ERROR_CODE_VERSION_MISMATCH {
		v.Code = err.Code
	}
	return v
}

// withHeading reads the little that an answer to a violation needs. Another major explains any fault, and so takes its place.
func withHeading(v *Violation, data []byte) *Violation {
	var head struct {
		EnvelopeID any `json:"envelopeId,case:ignore"`
		ClientID   any `json:"clientId,case:ignore"`
		Version    struct {
			Major any `json:"major"`
		} `json:"version"`
	}
	if json.Unmarshal(data, &head, jsontext.AllowDuplicateNames(true)) != nil {
		return v
	}
	if major := head.Version.Major; major != nil && fmt.Sprint(major) != strconv.Itoa(archive.Major) {
		v = violation(8, -1, fmt.Sprintf("version.major: must be %d", archive.Major))
		v.Code = pb.ErrorCode_ERROR_CODE_VERSION_MISMATCH
	}
	uuidOf := func(value any) string {
		if id, ok := value.(string); ok && valid.IsUUID(id) {
			return id
		}
		return ""
	}
	v.EnvelopeID, v.ClientID = uuidOf(head.EnvelopeID), uuidOf(head.ClientID)
	return v
}

// DecodeFile checks the bytes of a manifest or ready marker and fills m with them: checks 3 to 5 and 8, with no unknown
// fields (archive 7.2). Code of the violation is MANIFEST_INVALID, or PATH_UNSAFE for a path.
func DecodeFile(data []byte, m proto.Message) *Violation {
	code := pb.ErrorCode_ERROR_CODE_MANIFEST_INVALID
	v := scan(data, bounds{math.MaxInt64, math.MaxInt64})
	if v == nil {
		if err := protojson.Unmarshal(data, m); err != nil {
			v = violation(5, position(data, err), "a field or value that does not fit the schema")
		} else if err := valid.AsError(valid.Message(m)); err != nil {
			v = refused(err)
			if err.Code == pb.ErrorCode_ERROR_CODE_PATH_UNSAFE {
				code = err.Code
			}
		}
	}
	if v != nil {
		v.Code = code
	}
	return v
}
