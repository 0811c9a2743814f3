package porting

import (
	"bytes"
	"io"
	"math/big"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	gethcrypto "github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/eth/protocols/eth"
	"github.com/ethereum/go-ethereum/p2p/enr"
	gethrlp "github.com/ethereum/go-ethereum/rlp"
	"github.com/holiman/uint256"

	"kith/rlp"
)

// A payment encodes an unexported field.
type payment struct {
	To     string
	amount uint64
}

func (p *payment) EncodeRLP(w io.Writer) error { return gethrlp.Encode(w, []any{p.amount, p.To}) }

func (p *payment) DecodeRLP(s *gethrlp.Stream) error {
	return s.Decode(&struct {
		Amount *uint64
		To     *string
	}{&p.amount, &p.To})
}

// A grade and a height have kinds for which the encoder has shortcuts.
type (
	grade  uint8
	height uint64
)

func (g grade) EncodeRLP(w io.Writer) error         { return gethrlp.Encode(w, uint8(g)) }
func (g *grade) DecodeRLP(s *gethrlp.Stream) error  { return s.Decode((*uint8)(g)) }
func (h height) EncodeRLP(w io.Writer) error        { return gethrlp.Encode(w, []uint64{uint64(h)}) }
func (h *height) DecodeRLP(s *gethrlp.Stream) error { return s.Decode(&[1]*uint64{(*uint64)(h)}) }

type tagged struct {
	Ignored int             `rlp:"-"`
	Address *common.Address `rlp:"nil"`
	String  *[]uint         `rlp:"nilString"`
	List    *uint           `rlp:"nilList"`
	Amount  *uint256.Int    `rlp:"nil"`
	Fee     *uint256.Int    `rlp:"optional"`
	Payment *payment        `rlp:"nil, optional"`
}

type withTail struct {
	Raw  gethrlp.RawValue
	Rest []gethrlp.RawValue `rlp:"tail"`
}

func transactions() (all []*types.Transaction) {
	to, amount := common.Address{1}, uint256.NewInt(1000)
	access := types.AccessList{{Address: to, StorageKeys: []common.Hash{{2}}}}
	for _, data := range []types.TxData{
		&types.LegacyTx{Nonce: 1, Value: amount.ToBig(), Data: []byte("code")},
		&types.AccessListTx{To: &to, AccessList: access},
		&types.DynamicFeeTx{To: &to, GasFeeCap: amount.ToBig()},
		&types.BlobTx{To: to, Value: amount, BlobHashes: []common.Hash{{3}}},
		&types.SetCodeTx{To: to, AuthList: []types.SetCodeAuthorization{{ChainID: *amount}}},
	} {
		all = append(all, types.MustSignNewTx(must(gethcrypto.HexToECDSA(keyHex)), types.LatestSignerForChainID(common.Big1), data))
	}
	return all
}

// samples returns pointers to values.
func samples() map[string]any {
	txs, amount := transactions(), uint256.NewInt(1000)
	header := &types.Header{Number: common.Big3, Difficulty: common.Big2, BaseFee: common.Big256, WithdrawalsHash: &common.Hash{4}}
	body := types.Body{Transactions: txs, Uncles: []*types.Header{header}, Withdrawals: types.Withdrawals{{Index: 1, Amount: 2}}}
	logs := []*types.Log{{Address: common.Address{5}, Topics: []common.Hash{{6}}, Data: []byte{7}, Index: 8}}
	return map[string]any{
		"uint256":        &[]*uint256.Int{nil, {}, {1}, {128}, amount, {1, 2, 3, 4}, new(uint256.Int).SetAllOne()},
		"uint256 field":  &struct{ A uint256.Int }{*amount},
		"big":            &[]*big.Int{nil, common.Big0, new(big.Int).Lsh(common.Big1, 300)},
		"transaction":    txs[2],
		"transactions":   &txs,
		"receipts":       &types.Receipts{{Status: 1, CumulativeGasUsed: 9, Logs: logs}, {Type: types.BlobTxType, Logs: logs}},
		"stored receipt": &types.ReceiptForStorage{Status: 1, Logs: logs},
		"header":         header,
		"body":           &body,
		"block":          types.NewBlockWithHeader(header).WithBody(body),
		"account":        &types.StateAccount{Nonce: 1, Balance: amount, CodeHash: []byte{1, 2}},
		"raw list":       &eth.TransactionsPacket{RawList: must(gethrlp.EncodeToRawList(txs))},
		"request":        &eth.GetBlockHeadersRequest{Origin: eth.HashOrNumber{Number: 300}, Amount: 2, Reverse: true},
		"address":        new(enr.IPv4(net.IPv4(192, 0, 2, 1))),
		"raw values":     &withTail{gethrlp.RawValue{0xc2, 1, 2}, []gethrlp.RawValue{{0x80}, {0x82, 3, 4}}},
		"empty tags":     &tagged{},
		"set tags":       &tagged{1, &common.Address{1}, &[]uint{2}, new(uint(3)), amount, nil, &payment{"a", 7}},
		"custom": &struct {
			P payment
			H height
			S []grade
			A [2]grade
		}{payment{"a", 7}, 300, []grade{1, 200}, [2]grade{3}},
		"any": &[]any{nil, amount, *amount, txs[0], gethrlp.RawValue{0xc0}, (*payment)(nil), (*uint256.Int)(nil), (*[]grade)(nil)},
	}
}

func zeroOf(pointer any) any { return reflect.New(reflect.TypeOf(pointer).Elem()).Interface() }

// compareDecoding decodes b with both packages, and reports whether both have accepted it.
func compareDecoding(t *testing.T, b []byte, sample any) bool {
	t.Helper()
	ours, theirs := zeroOf(sample), zeroOf(sample)
	err, gethErr := rlp.Unmarshal(b, ours), gethrlp.DecodeBytes(b, theirs)
	switch {
	case err == nil && gethErr == nil:
		if got, want := must(gethrlp.EncodeToBytes(ours)), must(gethrlp.EncodeToBytes(theirs)); !bytes.Equal(got, want) {
			t.Errorf("%x is decoded as %x, by geth as %x", b, got, want)
		}
		return true
	case gethErr == nil && gethrlp.DecodeBytes(b, new(any)) == nil: // geth does not look into raw values
		t.Errorf("%x is rejected, but not by geth: %v", b, err)
	case err == nil && !isOldForm(gethErr):
		t.Errorf("%x is accepted, but not by geth: %v", b, gethErr)
	}
	return false
}

// isOldForm reports whether geth has rejected the kind of value that version 0.2.0 wrote for a type.
func isOldForm(err error) bool {
	return slices.ContainsFunc([]string{"string or byte for *uint256.Int", "list for []porting.grade", "list for [2]porting.grade"},
		func(text string) bool { return strings.Contains(err.Error(), text) })
}

func TestRLP_SameAsGeth(t *testing.T) {
	for name, v := range samples() {
		t.Run(name, func(t *testing.T) {
			want := must(gethrlp.EncodeToBytes(v))
			if got, err := rlp.Marshal(v); err != nil || !bytes.Equal(got, want) {
				t.Errorf("Marshal = %x, %v; want %x", got, err, want)
			}
			if !compareDecoding(t, want, v) {
				t.Fatalf("%x is not decoded", want)
			}
			for i, c := range want {
				for _, other := range []byte{0, 0x80, 0xc0, c + 1, c - 1} {
					changed := slices.Clone(want)
					changed[i] = other
					compareDecoding(t, changed, v)
				}
			}
		})
	}
}

func TestRLP_Errors(t *testing.T) {
	for want, v := range map[string]any{
		"implement Appender": time.Time{},
		"has no encoding":    uintptr(1),
		"not one value":      gethrlp.RawValue{1, 2},
	} {
		must(gethrlp.EncodeToBytes(v))
		if _, err := rlp.Marshal(v); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Marshal(%T) = %v, want %q", v, err, want)
		}
	}
	if compareDecoding(t, must(rlp.Marshal(new(big.Int).Lsh(common.Big1, 256))), new(uint256.Int)) {
		t.Error("2^256 is decoded into a uint256.Int")
	}
}

// Version 0.2.0 encoded these types as if they had no methods.
func TestRLP_ReadsWhatAReleaseWrote(t *testing.T) {
	for old, want := range map[string]any{
		"c68203e8808080": uint256.NewInt(1000),
		"c48080c0c0":     &tagged{},
		"c161":           &payment{To: "a"},
		"82012c":         new(height(300)),
		"8201c8":         &[]grade{1, 200},
		"e3a0" + strings.Repeat("00", 32) + "8180": &eth.HashOrNumber{Number: 128},
	} {
		got := zeroOf(want)
		if err := rlp.Unmarshal(common.FromHex(old), got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("Unmarshal(%s) = %v, %v; want %v", old, got, err, want)
		}
	}
	type old types.Receipt
	b := must(rlp.Marshal(old{Status: 1, GasUsed: 5})) // EncodeRLP omits GasUsed
	if err := rlp.Unmarshal(b, new(types.Receipt)); err == nil || !strings.Contains(err.Error(), "UnmarshalLegacy") {
		t.Errorf("Unmarshal of a receipt with all fields = %v, want advice", err)
	}
	var got types.Receipt
	if err := rlp.UnmarshalLegacy(b, &got); err != nil || got.GasUsed != 5 {
		t.Errorf("Unmarshal as advised = %+v, %v", got, err)
	}
}

func TestRLP_ReadsAmbiguousDataOfARelease(t *testing.T) {
	type stored struct {
		Raw    gethrlp.RawValue
		Amount *uint256.Int
		String *uint256.Int `rlp:"nilString"`
		Nil    *uint256.Int `rlp:"nil"`
		Grades *[]grade     `rlp:"nil"`
		Own    rlp.Raw
	}
	want := stored{Raw: gethrlp.RawValue{0xc2, 1, 2}, Amount: uint256.NewInt(5), Own: rlp.Raw{0xc1, 9}}
	var got stored
	if err := rlp.UnmarshalLegacy(common.FromHex("ce83c20102c40580808080c080c109"), &got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("UnmarshalLegacy = %+v, %v; want %+v", got, err, want)
	}
}
