package inventory

import (
	"bytes"
	"sync"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
)

// Each change of a folder replaces two whole trees, so large chunks are stored compressed. That leaves little but their digests.

// packFrom is the size from which a chunk is compressed: a smaller one takes a single page anyway.
const packFrom = 4 << 10

// zstdMagic begins no plain chunk, whose first field is its query's ID.
var zstdMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}

// These fail only for bad options.
var (
	packer = sync.OnceValue(func() *zstd.Encoder {
		e, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(128<<10))
		return e
	})
	unpacker = sync.OnceValue(func() *zstd.Decoder {
		d, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(2), zstd.WithDecoderMaxMemory(64<<20))
		return d
	})
)

// packChunk gives the form in which a chunk is stored.
func packChunk(c *pb.InventoryChunk) ([]byte, error) {
	plain, err := archive.Stored(c)
	if err != nil || len(plain) < packFrom {
		return plain, err
	}
	return packer().EncodeAll(plain, nil), nil
}

// unpackChunk reads a stored chunk, compressed or not.
func unpackChunk(stored []byte) (c *pb.InventoryChunk, err error) {
	if bytes.HasPrefix(stored, zstdMagic) {
		stored, err = unpacker().DecodeAll(stored, nil)
	}
	c = &pb.InventoryChunk{}
	if err == nil {
		err = proto.Unmarshal(stored, c)
	}
	if err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "a stored part of an inventory cannot be read")
	}
	return c, nil
}
