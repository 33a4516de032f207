package copies

import (
	"fmt"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
)

// FileName is the path of a finding, or where the file is on its daemon's disk if the torrent client has renamed it.
func FileName(f *pb.FileFinding) string {
	if names := f.GetLinks(); len(names) > 0 && !strings.HasSuffix(names[0], "/"+f.GetPath()) {
		return names[0]
	}
	return f.GetPath()
}

// TransferCommand is the command that copies a resource into the place where the target has or expects it.
func TransferCommand(source, resourceID, target string, there *pb.ResourceSummary) string {
	text := fmt.Sprintf("signalbox jobs transfer %s %s %s", ShellWord(source), ShellWord(resourceID), ShellWord(target))
	if root := there.GetContentRootId(); root != "" {
		text += " --root " + ShellWord(root) + " --dir " + ShellWord(there.GetRelativeDir())
	}
	return "`" + text + "`"
}

// ShellWord quotes an argument of a suggested command if a shell needs that.
func ShellWord(s string) string {
	if s != "" && strings.Trim(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:=@") == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
