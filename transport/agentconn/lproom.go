package agentconn

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/transport"
)

// Bounds of the bodies of uploads that are in memory at once. A body is held, with its frames and their parsed form, until
// its last frame is stored. Bodies up to smallUpload are not counted, so that no heartbeat waits for somebody's backlog.
const (
	smallUpload      = 64 << 10
	maxUploads       = 128 << 20 // bytes of all agents
	maxUploadsOfPeer = 64 << 20  // bytes of one agent: it cannot lock the others out
)

var errNoRoom = &fault.Error{Code: fault.Unavailable, Msg: "too many uploads at once", Retry: time.Second}

// uploadRoom counts the bytes of the bodies in memory.
type uploadRoom struct{ bytes *transport.Quota }

func newUploadRoom() uploadRoom { return uploadRoom{transport.NewQuota(maxUploads, maxUploadsOfPeer)} }

// take makes room for a body of that many bytes; done gives it back. The error is Unavailable: the agent comes again.
func (u uploadRoom) take(peer uuid.UUID, size int64) (done func(), err error) {
	if size <= smallUpload {
		return func() {}, nil
	}
	if done, ok := u.bytes.Take(peer, size); ok {
		return done, nil
	}
	return nil, errNoRoom
}
