package sniff

import (
	"path"
	"strings"
)

const pdf = "%PDF-"

// format is a kind of file with a signature.
type format struct {
	signature  string
	offset     int
	end        string // "": the format has no fixed one
	endWithin  int    // so many last bytes
	extensions string
}

var formats = []format{
	{signature: "\xff\xd8\xff", end: "\xff\xd9", endWithin: 2, extensions: "jpg jpeg"},
	{signature: "\x89PNG\r\n", end: "IEND", endWithin: 8, extensions: "png"},
	{signature: pdf, end: "%%EOF", endWithin: 8, extensions: "pdf"},
	{signature: "PK\x03\x04", end: "PK\x05\x06", endWithin: 22, extensions: "zip docx xlsx pptx odt ods odp epub jar"},
	{signature: "SQLite format 3\x00", extensions: "sqlite sqlite3"},
	{signature: "\xd0\xcf\x11\xe0", extensions: "doc xls ppt"},
	{signature: "ftyp", offset: 4, extensions: "mp4 m4a heic avif"},
	{signature: "GIF8", extensions: "gif"},
	{signature: "II*\x00", extensions: "tif tiff dng cr2 nef arw"},
	{signature: "MM\x00*"},
	{signature: "RIFF", extensions: "wav avi webp"},
	{signature: "\x1a\x45\xdf\xa3", extensions: "mkv webm"},
	{signature: "ID3"},
	{signature: "fLaC", extensions: "flac"},
	{signature: "OggS", extensions: "ogg opus"},
	{signature: "\x1f\x8b\x08", extensions: "gz tgz"},
	{signature: "BZh", extensions: "bz2"},
	{signature: "\xfd7zXZ", extensions: "xz"},
	{signature: "\x28\xb5\x2f\xfd", extensions: "zst"},
	{signature: "7z\xbc\xaf", extensions: "7z"},
	{signature: "Rar!", extensions: "rar"},
}

const textExtensions = "txt md rst org tex csv tsv json xml svg html htm css scss yaml yml toml ini conf eml ics vcf sql sh " +
	"c h cc cpp hpp cs go rs java kt swift py rb php pl lua js jsx mjs ts tsx vue"

var promised = func() map[string]Class {
	all := map[string]Class{}
	add := func(extensions string, c Class) {
		for e := range strings.FieldsSeq(extensions) {
			all["."+e] = c
		}
	}
	add(textExtensions, Text)
	for _, f := range formats {
		add(f.extensions, Signed)
	}
	return all
}()

// promisedBy is the class that files of such a name have.
func promisedBy(name string) Class { return promised[strings.ToLower(path.Ext(name))] }
