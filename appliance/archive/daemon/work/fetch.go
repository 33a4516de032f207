package work

import (
	"context"
	"fmt"
	"path"
	"sync"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/arrival"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/archive/files/layout"
)

// Carrier brings a job directory from its source.
type Carrier interface {
	// Carry calls Begin and brings what its files lack. The detail says how, for the evidence. When the way to the source
	// fails, the error has the code TRANSFER_INTERRUPTED.
	Carry(ctx context.Context, d *Delivery) (detail string, err error)
}

// Delivery is one job directory that a Carrier is to bring.
type Delivery struct {
	Route  *pb.Route
	JobDir string // the last component of its path
	// Limits bound the bytes that come; nil ones do not.
	Limits []*copyfile.Bucket
	// Begin reads marker and manifest from the source and returns where the payload goes. It may be called again after an
	// error of read, and does nothing more once it has succeeded.
	Begin func(read ReadFunc) (*arrival.Dir, error)
}

// ReadFunc reads a file of the source's job directory that has at most limit bytes.
type ReadFunc func(name string, limit int64) ([]byte, error)

// IsBroken reports that a carrier's way has failed, and neither the source nor this machine: another way may work.
func IsBroken(err error) bool { return codeOf(err) == pb.ErrorCode_ERROR_CODE_TRANSFER_INTERRUPTED }

// arrived is the name, in the job directory, of the journal entry that says how far all files are durable. No file has it.
const arrived = ".arrived"

// fetching is one run of TRANSFER over a carrier.
type fetching struct {
	w    *Worker
	t    *daemon.Task
	to   *beneath.Root
	toID string
	dir  string

	// From begin on:
	got      *layout.Dir
	marker   []byte
	files    *arrival.Dir
	meter    *meter
	flushing sync.WaitGroup
	flushErr error
}

// fetch is TRANSFER over a carrier (archive 6.5). It goes on with what any earlier call has brought, by whatever way.
func (w *Worker) fetch(ctx context.Context, t *daemon.Task, c Carrier, limit *copyfile.Bucket) (*pb.StepEvidence, error) {
	dir, err := jobDir(t.Job, t.Execute.GetTransfer().GetJobDir())
	if err != nil {
		return nil, err
	}
	to, toID, err := w.receiveRoot(t.Job)
	if err != nil {
		return nil, err
	}
	f := &fetching{w: w, t: t, to: to, toID: toID, dir: dir}
	detail, err := f.carry(ctx, c, limit)
	var e *pb.StepEvidence
	if err == nil {
		e, err = f.seal(detail)
	}
	if codeOf(err) == pb.ErrorCode_ERROR_CODE_WRITE_ERROR {
		// The next attempt begins with new files (archive 9 row 43), also when ctx has ended: what could not be flushed may be lost
		// and still read as right. After every other failure it goes on with these (archive 9 row 1).
		err = afterwards(err, w.removeTrees(context.WithoutCancel(ctx), t.Job, f.dir, pb.JobStep_JOB_STEP_TRANSFER))
	}
	return e, err
}

// carry runs the carrier. However that ends, what it has brought is made durable and put on record.
func (f *fetching) carry(ctx context.Context, c Carrier, limit *copyfile.Bucket) (string, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	begin := func(read ReadFunc) (*arrival.Dir, error) {
		if f.files != nil {
			return f.files, nil
		}
		if err := f.begin(ctx, read); err != nil {
			return nil, err
		}
		f.flushing.Go(func() {
			if f.flushErr = f.files.Run(ctx, f.w.o.Clock); f.flushErr != nil {
				stop()
			}
		})
		return f.files, nil
	}
	detail, err := c.Carry(ctx, &Delivery{Route: f.t.Job.Route, JobDir: path.Base(f.dir), Limits: []*copyfile.Bucket{limit, f.w.o.Write}, Begin: begin})
	if f.files == nil {
		return "", err
	}
	defer f.files.Close()
	defer f.meter.report(true) // by the last report the daemon tells whether a way that broke has brought anything
	stop()
	f.flushing.Wait()
	f.w.o.Reached("transfer: effect")
	if codeOf(err) == pb.ErrorCode_ERROR_CODE_WRITE_ERROR {
		return "", err
	}
	if f.flushErr == nil {
		f.flushErr = f.files.Finish(ctx)
	}
	if f.flushErr != nil {
		return "", f.flushErr
	}
	return detail, err
}

// begin accepts the manifest, makes the job directory and finds what is there. The manifest is stored at once, so that it
// is not sent again; without the marker it means nothing.
func (f *fetching) begin(ctx context.Context, read ReadFunc) (err error) {
	if f.marker, err = read(layout.MarkerFile, layout.MaxMarker); err != nil {
		return err
	}
	job, name := f.t.Job, path.Join(f.dir, layout.ManifestFile)
	accept := func(manifest []byte) (err error) {
		f.got, err = layout.Accept(f.to, f.dir, f.marker, manifest, expectation(job, f.t.Execute.GetTransfer().GetManifestSha256()))
		return err
	}
	manifest, err := f.to.ReadFile(name, layout.MaxManifest)
	if err != nil || accept(manifest) != nil {
		if manifest, err = read(layout.ManifestFile, layout.MaxManifest); err != nil {
			return err
		}
		if err := accept(manifest); err != nil {
			return err
		}
	}
	if err := f.w.makeTree(ctx, job, pb.JobStep_JOB_STEP_TRANSFER, f.to, f.toID, f.dir); err != nil {
		return err
	}
	if err := f.to.WriteFile(name, manifest); err != nil {
		return err
	}
	f.w.o.Reached("transfer: " + layout.ManifestFile)
	record := daemon.JournalEntry{Step: pb.JobStep_JOB_STEP_TRANSFER, Index: thing, RootID: f.toID, Name: path.Join(f.dir, arrived), State: daemon.Built}
	earlier, _, err := job.Journal.Get(ctx, record.Step, record.Index, record.Name)
	if err != nil {
		return err
	}
	files := f.got.Files()
	m := &meter{t: f.t, files: uint32(len(files))}
	for _, file := range files {
		m.logical.total += uint64(file.Bytes)
		m.data.total += uint64(file.Data)
	}
	f.meter = m
	f.files, err = arrival.Open(ctx, arrival.Options{Root: f.to, Dir: f.dir, Files: files, Record: earlier.Detail,
		Keep: func(ctx context.Context, durable []byte) error {
			record.Detail = durable
			return job.Journal.Put(ctx, record)
		},
		Progress: func(files int, logical, data int64) {
			m.filesDone, m.logical.done, m.data.done = uint32(files), uint64(logical), uint64(data)
			m.report(m.filesDone == m.files)
		}})
	return err
}

// seal writes the marker, if all has come.
func (f *fetching) seal(detail string) (*pb.StepEvidence, error) {
	for i, file := range f.files.Files() {
		if !f.files.Whole(i) {
			return nil, failure(pb.ErrorCode_ERROR_CODE_MANIFEST_INVALID, fmt.Sprintf("%s did not arrive with the %d bytes that the manifest says",
				file.Name, file.Bytes), "path", file.Name)
		}
	}
	if err := f.got.ReadTorrent(); err != nil {
		return nil, err
	}
	if err := f.to.WriteFile(f.got.Path(layout.MarkerFile), f.marker); err != nil {
		return nil, err
	}
	f.w.o.Reached("transfer: " + layout.MarkerFile)
	t := f.got.Manifest.GetTotals()
	return &pb.StepEvidence{Evidence: &pb.StepEvidence_Transfer{Transfer: &pb.TransferEvidence{JobDir: path.Base(f.dir), ManifestSha256: f.got.SHA256,
		Files: t.GetPayloadFiles(), LogicalBytes: t.GetPayloadLogicalBytes(), AllocatedBytes: t.GetPayloadAllocatedBytes(), CarrierDetail: detail}}}, nil
}
