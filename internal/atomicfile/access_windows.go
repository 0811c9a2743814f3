package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// everyday has the groups to which ordinary users belong.
var everyday = []windows.WELL_KNOWN_SID_TYPE{
	windows.WinWorldSid, windows.WinAuthenticatedUserSid, windows.WinInteractiveSid,
	windows.WinBuiltinUsersSid, windows.WinBuiltinGuestsSid, windows.WinAccountDomainUsersSid,
}

// ReadableByOthers reports whether the ACL of the file at path lets a group such as Users or Everyone read
// it. An entry for a single account, such as that of a service, does not count, nor does an ACL that
// cannot be read.
func ReadableByOthers(path string, _ fs.FileInfo) bool {
	sd, err := descriptorOf(path)
	return err == nil && admitsOthers(sd)
}

func admitsOthers(sd *windows.SECURITY_DESCRIPTOR) bool {
	if sd == nil {
		return true
	}
	acl, _, err := sd.DACL()
	if err != nil || acl == nil { // without a list, all users have all rights
		return true
	}
	const read = windows.FILE_READ_DATA | windows.GENERIC_READ | windows.GENERIC_ALL
	for i := range uint32(acl.AceCount) {
		var ace *windows.ACCESS_ALLOWED_ACE
		if windows.GetAce(acl, i, &ace) != nil || ace.Header.AceType != windows.ACCESS_ALLOWED_ACE_TYPE {
			continue
		}
		if sid := (*windows.SID)(unsafe.Pointer(&ace.SidStart)); ace.Mask&read != 0 && slices.ContainsFunc(everyday, sid.IsWellKnown) {
			return true
		}
	}
	return false
}

// descriptorOf returns the ACL of a file, or nil if its file system has none.
func descriptorOf(path string) (*windows.SECURITY_DESCRIPTOR, error) {
	sd, err := windows.GetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
	if errors.Is(err, errors.ErrUnsupported) {
		return nil, nil
	}
	return sd, err
}

// privateDescriptor is the counterpart of mode 0600: the user, SYSTEM and the administrators have all rights,
// and the flag P excludes the entries of the directory.
func privateDescriptor() (*windows.SECURITY_DESCRIPTOR, error) {
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return nil, err
	}
	return windows.SecurityDescriptorFromString("D:P(A;;FA;;;" + user.User.Sid.String() + ")(A;;FA;;;SY)(A;;FA;;;BA)")
}

// descriptor returns the ACL for a new file at path, or nil for that of the directory.
func (a access) descriptor(path string) (*windows.SECURITY_DESCRIPTOR, error) {
	switch {
	case a.keepACL:
		return descriptorOf(path)
	case a.mode&0o077 == 0:
		return privateDescriptor()
	}
	return nil, nil
}

// createTemp creates a file next to path. The file has its ACL from the start, because a later one would not
// affect a process that has opened the file in the meantime.
func createTemp(path string, a access) (*os.File, error) {
	sd, err := a.descriptor(path)
	if err != nil {
		return nil, err
	}
	temp := tempName(path)
	name, err := windows.UTF16PtrFromString(temp)
	if err != nil {
		return nil, err
	}
	attributes := windows.SecurityAttributes{SecurityDescriptor: sd}
	attributes.Length = uint32(unsafe.Sizeof(attributes))
	handle, err := windows.CreateFile(name, windows.GENERIC_READ|windows.GENERIC_WRITE, 0, &attributes,
		windows.CREATE_NEW, windows.FILE_ATTRIBUTE_NORMAL, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(handle), temp), nil
}

// replaceWait is how long replace waits for readers. A node reads its files in milliseconds.
const replaceWait = time.Second

// replace renames temp. Windows rejects that while another process has one of the two files open, for
// example a node that reads its certificate, or a virus scanner.
func replace(temp, path string) error {
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		err := os.Rename(temp, path)
		inUse := errors.Is(err, windows.ERROR_ACCESS_DENIED) || errors.Is(err, windows.ERROR_SHARING_VIOLATION)
		if !inUse || time.Since(began) >= replaceWait {
			return err
		}
	}
}
