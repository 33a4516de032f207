package store

import "io/fs"

// Format is a kind of database: the server's, or that of a program with a schema of its own. The fields are those of Options.
type Format struct {
	ApplicationID uint32
	Migrations    fs.FS
}

var serverFormat = Format{ApplicationID: applicationID}
