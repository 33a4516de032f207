package daemonhost

import (
	"fmt"
	"io/fs"
	"os"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon/work"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/daemonconfig"
)

// publishing is what the configuration and the daemon's user make of modes and owners. The worker and the previews both go
// by it.
func publishing(c daemonconfig.Publish) (*pb.Publishing, error) {
	file, err := bits("publish.file_mode", c.FileMode)
	if err != nil {
		return nil, err
	}
	dir, err := bits("publish.directory_mode", c.DirectoryMode)
	if err != nil {
		return nil, err
	}
	group, err := groupID(c.Group)
	if err != nil {
		return nil, fmt.Errorf("publish.group: %w", err)
	}
	groups, err := os.Getgroups()
	if err != nil {
		return nil, fmt.Errorf("the daemon's groups: %w", err)
	}
	p := &pb.Publishing{FileMode: uint32(file), DirectoryMode: uint32(dir), Uid: uint32(os.Geteuid()), FixedGroup: group >= 0}
	for _, g := range append([]int{group, os.Getegid()}, groups...) {
		if g >= 0 && len(p.Gids) < valid.MaxGroups && !slices.Contains(p.Gids, uint32(g)) {
			p.Gids = append(p.Gids, uint32(g))
		}
	}
	return p, nil
}

// publishOptions are the worker's options about modes and owners.
func publishOptions(p *pb.Publishing) work.Options {
	o := work.Options{FileMode: fs.FileMode(p.FileMode), DirMode: fs.FileMode(p.DirectoryMode), Group: -1}
	if p.FixedGroup {
		o.Group = int(p.Gids[0])
	}
	return o
}
