package archiveconn

import (
	"strings"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/frame"
	"signalbox/transport/session"
)

// envelope is what an outgoing envelope says beside its payload.
type envelope struct {
	answers    string // the ID of another; empty for none, or when it is not known
	client     string // empty when it is not known
	generation uint64 // 0 before the registration
}

// encode makes the frame of a payload.
func (v *Server) encode(to envelope, payload proto.Message) ([]byte, error) {
	id, err := uuid.NewV7()
	if err != nil {
		return nil, err
	}
	e := &pb.Envelope{EnvelopeId: id.String(), Version: &pb.ProtocolVersion{Major: archive.Major, Minor: archive.Minor},
		SentAt: timestamppb.New(v.svc.Clock.Now()), ClientId: to.client, ConnectionGeneration: to.generation,
		CorrelationId: to.answers}
	e.ProtoReflect().Set(fieldOf(payload), protoreflect.ValueOfMessage(payload.ProtoReflect()))
	return frame.Marshal(e)
}

// send queues an answer in the small lane.
func (v *Server) send(s *session.Session, to envelope, payload proto.Message) error {
	data, err := v.encode(to, payload)
	if err != nil {
		return err
	}
	if err := s.Send(data); err != nil {
		return err
	}
	v.svc.Metrics.sent(payload)
	return nil
}

// payloads are the fields of an envelope's payload. Each has a type of its own.
var payloads = (&pb.Envelope{}).ProtoReflect().Descriptor().Oneofs().ByName("payload")

func fieldOf(payload proto.Message) protoreflect.FieldDescriptor {
	for i := 0; ; i++ {
		if f := payloads.Fields().Get(i); f.Message() == payload.ProtoReflect().Descriptor() {
			return f
		}
	}
}

// label is the code as logs and metrics show it.
func label(code pb.ErrorCode) string {
	return strings.ToLower(strings.TrimPrefix(code.String(), "ERROR_CODE_"))
}
