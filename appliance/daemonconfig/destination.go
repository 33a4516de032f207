package daemonconfig

import (
	"path/filepath"
	"slices"
)

// DestinationID stands for the whole destination where a command takes the ID of a root.
const DestinationID = "destination"

// destinationRoot has the shape of a content root, so that the daemon's own directories lie in it as they do in one.
func destinationRoot(path string) Root { return Root{ID: DestinationID, Kind: Content, Path: path} }

// InDestination reports an outbox or receive root that lies in the destination.
func (c *Config) InDestination(r Root) bool {
	return c.Destination != "" && r.Within(destinationRoot(c.Destination))
}

// DestinationMarker is the receive root in the destination. Its owner file tells the destination's disk from an empty mount point.
func (c *Config) DestinationMarker() (Root, bool) {
	i := slices.IndexFunc(c.Roots, func(r Root) bool { return r.Kind == Receive && c.InDestination(r) })
	if i < 0 {
		return Root{}, false
	}
	return c.Roots[i], true
}

// ValidRootID reports whether a text has the form of a root's ID.
func ValidRootID(id string) bool { return idRule.MatchString(id) }

func (v *validator) destination(c *Config) {
	if c.Destination == "" {
		return
	}
	if c.Backend.IsClient() || c.Role == "source" {
		v.add("destination", "needs backend.kind = %q, and a role that includes target", Directory)
	}
	if _, ok := c.DestinationMarker(); !ok {
		v.add("destination", "needs a root of kind receive at %s", ownPlace(destinationRoot(c.Destination), Receive))
	}
	for i, r := range c.Roots {
		if r.Path != "" && inside(r.Path, filepath.Clean(c.Destination)) && !c.InDestination(r) {
			v.add("destination", "it and the path of root %d (%s) are nested", i+1, r.ID)
		}
	}
}
