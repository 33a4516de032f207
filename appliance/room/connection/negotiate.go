package connection

import (
	"fmt"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
)

// The range of revisions the server serves (rooms B.4).
const (
	Speaks  = 9
	Accepts = 1
)

// Revisions that change what a client is sent or has to send (rooms B.4).
const (
	revisionFenced   = 2 // requests carry a generation
	revisionReleased = 6 // room_released
	revisionPosition = 9 // events carry a position
)

// Declaration is what a client says of itself (rooms B.1). Only Speaks decides anything.
type Declaration struct {
	Speaks, Accepts   *int
	Artifact, Version *string
}

// Normal fills in what a declaration leaves out: Accepts is Speaks when absent, and declares nothing without it.
func (d Declaration) Normal() Declaration {
	switch {
	case d.Speaks == nil:
		d.Accepts = nil
	case d.Accepts == nil:
		d.Accepts = new(*d.Speaks)
	}
	return d
}

func (d Declaration) atLeast(revision int) bool { return d.Speaks != nil && *d.Speaks >= revision }

// ReadsPositions reports whether the client is sent a position with every event.
func (d Declaration) ReadsPositions() bool { return d.atLeast(revisionPosition) }

// Incompatible is the refusal of a client whose range of revisions does not meet the server's (rooms B.4).
type Incompatible struct {
	ServerVersion   string
	Speaks, Accepts int // the client's
}

// The two remedies that clients know (rooms B.4). They are wire values; people read the advice.
const (
	remedyClient = "update the Switch agent runtime"
	remedyServer = "update switch-core"
)

func (e *Incompatible) remedy() string {
	if e.Speaks < Accepts {
		return remedyClient
	}
	return remedyServer
}

func (e *Incompatible) advice() string {
	switch {
	case e.Speaks < Accepts:
		return "upgrade the client"
	case e.Accepts > e.Speaks:
		return "correct the client, whose protocol_accepts is above its protocol"
	}
	return "upgrade Signalbox on the server"
}

// Error names both ranges and the side that must change.
func (e *Incompatible) Error() string {
	return fmt.Sprintf("agent-protocol: this server accepts revisions %d to %d, the client offers %d to %d: %s",
		Accepts, Speaks, e.Accepts, e.Speaks, e.advice())
}

// Unwrap makes it a conflict.
func (e *Incompatible) Unwrap() error { return fault.New(fault.Conflict, "%s", e.Error()) }

// Detail is the object of the refusal (rooms B.4).
func (e *Incompatible) Detail() any {
	type client struct {
		Speaks  int `json:"speaks"`
		Accepts int `json:"accepts"`
	}
	type server struct {
		Version *string `json:"version"` // null: unknown
		client
	}
	return struct {
		Message  string `json:"message"`
		Contract string `json:"contract"`
		Server   server `json:"server"`
		Client   client `json:"client"`
		Remedy   string `json:"remedy"`
	}{e.Error(), "agent-protocol", server{optional.Of(e.ServerVersion), client{Speaks, Accepts}}, client{e.Speaks, e.Accepts}, e.remedy()}
}

// Negotiate returns the revision in force (rooms B.4), or an *Incompatible. A client that declares nothing is served as one of
// the server's own revision.
func Negotiate(d Declaration, serverVersion string) (int, error) {
	d = d.Normal()
	if d.Speaks == nil {
		return Speaks, nil
	}
	speaks, floor := *d.Speaks, *d.Accepts
	if floor > speaks || floor > Speaks || speaks < Accepts {
		return 0, &Incompatible{ServerVersion: serverVersion, Speaks: speaks, Accepts: floor}
	}
	return min(speaks, Speaks), nil
}
