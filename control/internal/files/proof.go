package files

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"hash"
	"io/fs"
	"os"
)

// The sender of a download may not read the receiver's files, and the hash of one would let it test guesses of the
// data. So it first has to prove that its source begins with the same bytes:
//
//	sender                        receiver
//	ask      Size, Prove     ->
//	                         <-   have     Have, Prove
//	proof    Sum             ->
//	                         <-   checked  Have, Sum, Whole; or nothing
//	same or file             ->
//
// Like the questions, the proofs are ahead of the data, so that they cost no round trip for each file.

// proofSuffix follows the data in a proof, so that knowing the SHA-256 of a file is not enough.
const proofSuffix = "kith cp proof"

func finishProof(data hash.Hash) []byte {
	data.Write([]byte(proofSuffix))
	return data.Sum(nil)
}

func (r *receiver) demandProof(ctx context.Context, f *os.File, info fs.FileInfo, whole bool, part message) error {
	if len(r.unproven) > window {
		return errAnswer
	}
	if err := r.writeHave(joinHaves(part, message{Op: opHave, Have: info.Size(), Prove: true})); err != nil {
		return err
	}
	r.unproven = append(r.unproven, r.describe(ctx, f, info, whole))
	return nil
}

func (r *receiver) checkProof(proof message) error {
	if len(r.unproven) == 0 {
		return errAnswer
	}
	c := r.unproven[0]
	r.unproven = r.unproven[1:]
	var answer message
	if c.proof != nil && subtle.ConstantTimeCompare(c.proof, proof.Sum) == 1 {
		answer = r.offer(c)
	}
	answer.Op = opChecked
	return r.writeHave(answer)
}

// prove follows the walk, and writes a proof if the receiver has demanded one. Whatever fails here fails again, and
// is reported, when the entry is sent.
func (s *sender) prove(ctx context.Context, e entry, theirs message) error {
	switch {
	case e.op == opDir:
		dir, _ := s.openDir(s.proofDirs, e)
		s.proofDirs = append(s.proofDirs, dir)
	case e.op == opUp:
		s.proofDirs.pop()
	case theirs.Prove:
		return s.write(message{Op: opProof, Sum: s.proofOf(ctx, e, max(theirs.Have, theirs.Old))})
	}
	return nil
}

// afterCheck returns what the receiver has, given its demand for a proof and its answer to that proof.
func afterCheck(demand, checked message) message {
	if demand.Old == 0 {
		return checked
	}
	return joinHaves(demand, checked)
}

// proofOf returns nil if the first size bytes of a file cannot be read.
func (s *sender) proofOf(ctx context.Context, e entry, size int64) []byte {
	f, err := s.openFile(s.proofDirs, e)
	if err != nil {
		return nil
	}
	defer f.Close()
	sum := sha256.New()
	if err := hashFile(ctx, sum, f, size, s.chunk); err != nil {
		return nil
	}
	return finishProof(sum)
}
