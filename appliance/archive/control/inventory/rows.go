package inventory

import (
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// Sent is an open query that was sent.
type Sent struct {
	Query
	SentGeneration int64
}

// Daemon is what the inventory looks at of a daemon.
type Daemon struct {
	Ref    archive.DaemonRef
	Name   string
	Online bool
}

// Filter selects stored resources. Zero fields select all.
type Filter struct {
	DaemonNo int64
	Text     string // part of the name, without regard to case
	Identity *pb.ResourceIdentity
	Absent   bool  // also absent ones
	Since    int64 // only those that a request with this first query, or a later one, has seen
}

// Place is a place in the list of resources.
type Place struct {
	Name string
	No   int64
}
