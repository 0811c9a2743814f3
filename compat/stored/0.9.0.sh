# The files of 0.9.0: guests and invitations with kith:light, and the dashboard's token beside the state file.
open_release 0.9.0

cd ../signer
start_machine new a --set ca_key_file=pki/ca.key
compare_in signer eventually
check 'the dashboard accepts the stored token' \
	probe get http://127.75.1.10:24081/api/v1/overview "$(<"$release/signer/a/pki/a.key.state.dash.token")"

enrol new carol "$(stored light)" >carol.out 2>&1
enrol new gina "$(stored full)" >gina.out 2>&1
for guest in bob fred carol gina; do
	start_machine new $guest
	check "the guest $guest is confined" is_confined $guest
done

# No configuration has the key light.
check 'the stored certificate makes its guest a light member' shows new bob '^role +light' status
check 'so does the unused token' shows new carol '^role +light' status
check 'the certificate and the token without kith:light make full members' eventually sees a fred gina
for guest in fred gina; do check "the signer names $guest as a full guest" eventually shows new a "^full guest +$guest " status; done
stop_processes bob fred carol gina a
check 'no file was rejected' no_rejected_files
