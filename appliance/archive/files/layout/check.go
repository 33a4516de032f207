package layout

import (
	"context"
	"encoding/hex"
	"errors"
	"path"
	"path/filepath"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/archive/files/pathrule"
)

// Report is what Verify found in a job directory.
type Report struct {
	JobID          string
	Attempt        uint32
	ManifestSHA256 string
	Files          int       // payload and artifact files whose content was read and is right
	Bytes          uint64    // read from them
	Problems       []Problem // in the order they were found; at most 1000
	More           int       // problems beyond those
	ExtraNames     int       // that the manifest does not list
	Extras         []string  // the first of them
}

// OK reports a directory without a problem. Extra names are none.
func (r *Report) OK() bool { return len(r.Problems) == 0 }

// Problem is one thing that is wrong.
type Problem struct {
	Code    pb.ErrorCode
	Path    string // relative to the job directory; empty for the directory itself
	Message string
}

const maxProblems, maxExtras = 1000, 100

func (r *Report) add(err error) {
	if len(r.Problems) == maxProblems {
		r.More++
		return
	}
	p := Problem{Code: beneath.CodeOf(err), Message: err.Error()}
	var own *beneath.Error
	var rule *pathrule.Error
	switch {
	case errors.As(err, &own):
		p.Path = own.Path
		if own.Op == Op || own.Op == copyfile.Op {
			p.Message = own.Err.Error()
		}
	case errors.As(err, &rule):
		p.Code, p.Path = rule.Code, ManifestFile
	}
	r.Problems = append(r.Problems, p)
}

// Verify reads a whole job directory, without a job or a database: marker, manifest, and every byte of payload and
// artifacts against the digests of the manifest. It changes nothing. What is wrong with the directory is in the report;
// an error means that it could not be looked at, or ctx ended. progress, if not nil, is told the bytes read and the bytes
// to read.
func Verify(ctx context.Context, dir string, progress func(done, total uint64)) (*Report, error) {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	root, err := beneath.Open(abs, beneath.Options{})
	if err != nil {
		return nil, err
	}
	defer root.Close()
	r := &Report{}
	var named bool
	if r.JobID, r.Attempt, named = ParseJobDir(filepath.Base(abs)); !named {
		r.add(invalid("", "the directory's name %q is not a job ID and an attempt", filepath.Base(abs)))
	}
	d, err := open(root, "", Expect{JobID: r.JobID, Attempt: r.Attempt})
	if err != nil {
		r.add(err)
		return r, nil
	}
	r.JobID, r.Attempt, r.ManifestSHA256 = d.Manifest.JobId, d.Manifest.Attempt, d.SHA256
	if err := r.content(ctx, d, progress); err != nil {
		return r, err
	}
	if err := d.ReadTorrent(); err != nil && r.OK() {
		r.add(err)
	}
	return r, r.extras(d)
}

// content reads payload and artifacts.
func (r *Report) content(ctx context.Context, d *Dir, progress func(done, total uint64)) error {
	var done, total int64
	files := d.Files()
	for _, f := range files {
		total += f.Bytes
	}
	for _, f := range files {
		found, err := copyfile.Digest(ctx, d.Root, d.Path(f.Name), copyfile.Options{Progress: func(logical, _ int64) {
			if progress != nil {
				progress(uint64(done+min(logical, f.Bytes)), uint64(total))
			}
		}})
		switch done += f.Bytes; {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil:
			r.add(err)
		case found.Source.Size != f.Bytes:
			r.add(failure(integrity, f.Name, "has %d bytes, the manifest says %d", found.Source.Size, f.Bytes))
		case hex.EncodeToString(found.SHA256[:]) != f.SHA256:
			r.add(failure(integrity, f.Name, "has SHA-256 %x, the manifest says %s", found.SHA256, f.SHA256))
		default:
			r.Files++
			r.Bytes += uint64(f.Bytes)
		}
	}
	return nil
}

// extras finds the names that the manifest does not list.
func (r *Report) extras(d *Dir) error {
	aux := auxIn(d.Root, "")
	listed := map[string]bool{ManifestFile: true, MarkerFile: true, Payload: true, aux: true}
	for _, f := range d.Files() {
		listed[d.Path(f.Name)] = true
	}
	for _, dir := range []string{"", Payload, aux} {
		err := d.Root.ReadDir(dir, func(e beneath.Entry) error {
			if name := path.Join(dir, e.Name); !listed[name] {
				if r.ExtraNames++; r.ExtraNames <= maxExtras {
					r.Extras = append(r.Extras, name)
				}
			}
			return nil
		})
		if err != nil && !beneath.IsNotFound(err) && r.OK() {
			return err
		}
	}
	return nil
}
