package torrent

import (
	"cmp"
	"strconv"
	"strings"

	"signalbox/appliance/archive/files/bencode"
	"signalbox/appliance/archive/files/pathrule"
)

// rawInfo is the info dictionary before its parts are held against each other.
type rawInfo struct {
	name, nameUTF8 string
	hasName        bool
	pieceBytes     int64
	version        int64
	private        bool
	hashes         []byte
	hasHashes      bool
	length         int64
	hasLength      bool
	single         rawFile // attributes of a torrent of one file
	files          []rawFile
	hasFiles       bool
	tree           []rawFile
	hasTree        bool
}

// rawFile is an entry of the v1 file list or a leaf of the v2 file tree.
type rawFile struct {
	path      string // components joined by "/"
	replaced  bool   // path is not spelled as in the torrent
	original  string // of a replaced path in the v1 list
	length    int64
	hasLength bool
	padding   bool
	symlink   bool
	exec      bool
	hidden    bool
	target    string
	root      [32]byte
	hasRoot   bool
}

func readInfo(d *bencode.Decoder) (*rawInfo, error) {
	r := &rawInfo{version: 1}
	err := d.Dict(func(key []byte) (err error) {
		switch string(key) {
		case "name":
			r.hasName = true
			r.name, err = text(d)
		case "name.utf-8":
			r.nameUTF8, err = text(d)
		case "piece length":
			r.pieceBytes, err = d.Int()
		case "meta version":
			r.version, err = d.Int()
		case "private":
			var n int64
			n, err = d.Int()
			r.private = n == 1
		case "pieces":
			r.hasHashes = true
			r.hashes, err = d.Bytes()
		case "length":
			r.hasLength = true
			r.length, err = d.Int()
		case "attr":
			err = r.single.readAttr(d)
		case "symlink path":
			r.single.target, err = linkTarget(d)
		case "files":
			r.hasFiles = true
			err = d.List(func() error {
				f, err := readListFile(d)
				if err != nil {
					return err
				}
				if len(r.files) >= MaxFiles {
					return tooLarge("the torrent has more than %d files", MaxFiles)
				}
				r.files = append(r.files, f)
				return nil
			})
		case "file tree":
			r.hasTree = true
			err = r.readTree(d)
		}
		return err
	})
	return r, err
}

func text(d *bencode.Decoder) (string, error) {
	b, err := d.Bytes()
	return string(b), err
}

// readPath reads a list of path components.
func (f *rawFile) readPath(d *bencode.Decoder) error {
	var safe, original []byte
	at := d.Offset()
	f.replaced, f.original = false, ""
	err := d.List(func() error {
		c, err := d.Bytes()
		if err != nil {
			return err
		}
		if len(original)+len(c) > pathrule.MaxPath {
			return unsafePath("PATH_UNSAFE", string(safe), "the path is longer than 4096 bytes")
		}
		name := safeName(string(c))
		if name != "" && len(safe) > 0 {
			safe = append(safe, '/')
		}
		safe, original = append(safe, name...), append(append(original, '/'), c...)
		f.replaced = f.replaced || name == "" || name != string(c)
		return nil
	})
	if err == nil && original == nil {
		err = d.Fail(at, "a path has no components")
	}
	if f.path = cmp.Or(string(safe), "_"); f.replaced {
		f.original = string(original)
	}
	return err
}

// linkTarget reads where a symbolic link leads. A replacement would have it lead to another file.
func linkTarget(d *bencode.Decoder) (string, error) {
	var target rawFile
	err := target.readPath(d)
	if err == nil && target.replaced {
		err = unsafePath("PATH_UNSAFE", target.path, "a symbolic link leads to it by an unsafe path")
	}
	return target.path, err
}

func (f *rawFile) readAttr(d *bencode.Decoder) error {
	b, err := d.Bytes()
	for _, c := range b {
		switch c {
		case 'p':
			f.padding = true
		case 'l':
			f.symlink = true
		case 'x':
			f.exec = true
		case 'h':
			f.hidden = true
		}
	}
	return err
}

func readListFile(d *bencode.Decoder) (f rawFile, err error) {
	at, better := d.Offset(), false
	err = d.Dict(func(key []byte) (err error) {
		switch string(key) {
		case "length":
			f.hasLength = true
			f.length, err = d.Int()
		case "path", "path.utf-8": // the second is the better spelling of the first
			if !better {
				err = f.readPath(d)
				better = string(key) != "path"
			}
		case "attr":
			err = f.readAttr(d)
		case "symlink path":
			f.target, err = linkTarget(d)
		}
		return err
	})
	// BitComet marks padding by its name alone, and qBittorrent neither lists nor stores those files.
	f.padding = f.padding || !f.symlink && strings.HasPrefix(f.path[strings.LastIndexByte(f.path, '/')+1:], "_____padding_file_")
	if f.padding && f.path == "" {
		f.path = ".pad/" + strconv.FormatInt(f.length, 10)
	}
	if err == nil && f.path == "" {
		err = d.Fail(at, "a file has no path")
	}
	return f, err
}

// readTree reads the v2 file tree. A leaf is the dictionary under the empty key.
func (r *rawInfo) readTree(d *bencode.Decoder) error {
	return d.Dict(func(key []byte) error {
		if len(key) == 0 {
			return unsafePath("PATH_UNSAFE", "", "a path component is empty")
		}
		return r.readNode(d, rawFile{}, key)
	})
}

// readNode reads what stands under a name in the directory f: either one empty key with a file's properties, or a directory.
func (r *rawInfo) readNode(d *bencode.Decoder, f rawFile, name []byte) error {
	safe := safeName(string(name))
	if safe != "" && f.path != "" {
		f.path += "/"
	}
	f.path, f.replaced = f.path+safe, f.replaced || safe != string(name)
	if len(f.path) > pathrule.MaxPath {
		return unsafePath("PATH_UNSAFE", f.path, "the path is longer than 4096 bytes")
	}
	at, leaf, children := d.Offset(), false, 0
	err := d.Dict(func(key []byte) error {
		if len(key) == 0 {
			leaf = true
			return r.readLeaf(d, f)
		}
		children++
		return r.readNode(d, f, key)
	})
	switch {
	case err != nil:
	case leaf && children > 0:
		err = d.Fail(at, "a name in the file tree is both a file and a directory")
	case !leaf && children == 0:
		err = d.Fail(at, "a directory in the file tree is empty")
	}
	return err
}

func (r *rawInfo) readLeaf(d *bencode.Decoder, f rawFile) error {
	f.path = cmp.Or(f.path, "_")
	at := d.Offset()
	err := d.Dict(func(key []byte) (err error) {
		switch string(key) {
		case "length":
			f.hasLength = true
			f.length, err = d.Int()
		case "pieces root":
			at := d.Offset()
			var b []byte
			if b, err = d.Bytes(); err == nil && len(b) != len(f.root) {
				err = d.Fail(at, "a pieces root is not 32 bytes long")
			}
			if err == nil {
				f.hasRoot = true
				copy(f.root[:], b)
			}
		case "attr":
			err = f.readAttr(d)
		case "symlink path":
			f.target, err = linkTarget(d)
		}
		return err
	})
	if err != nil {
		return err
	}
	if f.padding {
		return d.Fail(at, "the file tree holds a padding file")
	}
	if len(r.tree) >= MaxFiles {
		return tooLarge("the torrent has more than %d files", MaxFiles)
	}
	r.tree = append(r.tree, f)
	return nil
}

func readLayers(d *bencode.Decoder) (map[[32]byte][]byte, error) {
	layers := map[[32]byte][]byte{}
	err := d.Dict(func(key []byte) error {
		if len(key) != 32 {
			return d.Fail(d.Offset(), "a piece layer is not named by a root of 32 bytes")
		}
		at := d.Offset()
		b, err := d.Bytes()
		if err != nil {
			return err
		}
		if len(b) == 0 || len(b)%32 != 0 {
			return d.Fail(at, "a piece layer is not made of hashes of 32 bytes")
		}
		if len(layers) >= MaxFiles {
			return tooLarge("the torrent has more than %d piece layers", MaxFiles)
		}
		layers[[32]byte(key)] = b
		return nil
	})
	return layers, err
}
