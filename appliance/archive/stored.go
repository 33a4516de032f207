package archive

import (
	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
)

// Stored is the stored form of a message; nil for none.
func Stored(m proto.Message) ([]byte, error) {
	if m == nil || !m.ProtoReflect().IsValid() {
		return nil, nil
	}
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "a message cannot be stored")
	}
	if b == nil {
		b = []byte{} // an empty message is not none
	}
	return b, nil
}

// ReadStored reads a stored message into m and reports whether there was one.
func ReadStored(b []byte, m proto.Message) (bool, error) {
	if b == nil {
		return false, nil
	}
	if err := proto.Unmarshal(b, m); err != nil {
		return false, fault.Wrap(fault.Corrupt, err, "a stored message cannot be read")
	}
	return true, nil
}

// ReadStoredDetail reads a stored ErrorDetail; nil where there is none.
func ReadStoredDetail(b []byte) (*pb.ErrorDetail, error) {
	d := &pb.ErrorDetail{}
	if ok, err := ReadStored(b, d); !ok {
		return nil, err
	}
	return d, nil
}
