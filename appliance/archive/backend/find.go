package backend

import (
	"context"

	"signalbox/appliance/archive/archivepb"
)

// Wanted names the few resources that a job is about. Exactly one field is set.
type Wanted struct {
	IDs []string
	// Identity has every infohash of the torrent, as its torrent file gives them.
	Identity *archivepb.ResourceIdentity
	// Text is a part of the display name, in any case.
	Text string
}

// Lister lists resources; every Backend is one.
type Lister interface {
	ListResources(ctx context.Context) (*Listing, error)
}

// Finder is a Lister that can list some resources without the cost of listing all.
type Finder interface {
	// FindResources lists at least the wanted resources, as ListResources would now. The listing has no Token.
	FindResources(ctx context.Context, w Wanted) (*Listing, error)
}

// Find lists at least the wanted resources, in the cheapest way that the backend has.
func Find(ctx context.Context, b Lister, w Wanted) (*Listing, error) {
	if f, ok := b.(Finder); ok {
		return f.FindResources(ctx, w)
	}
	return b.ListResources(ctx)
}
