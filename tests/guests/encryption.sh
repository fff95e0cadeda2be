# Functions that look at encryption through `witness`. The prelude reads them.

# prefix DIRECTORY: prints the prefix of the values there in etcd, and fails unless all have the same.
prefix() { witness stored "/registry/$1" >prefixes; cat prefixes >&2; [ "$(wc -l <prefixes)" = 1 ] && sed 's/^[0-9]* *//; s/ *$//' prefixes; }
# all_under PATTERN: Secrets and widgets have such a prefix, and this node reads the Secrets.
all_under() { prefix secrets | grep "$1"; prefix example.com/widgets | grep "$1"; witness read 100; }
# begin_load SECRETS: a client writes and reads until `end_load`, which fails if it has read anything wrong.
begin_load() { touch load; witness load "$1" >load.out 2>load.err & }
end_load() { rm load; eventually test -s load.out; cat load.err; grep '^[1-9].* 0$' load.out; }
start_kms() { systemd-run --unit kms witness kms /run/kms/kms.sock; eventually test -S /run/kms/kms.sock; }
continue_on_both() { ssh cp2 kubewright encryption continue --wait 10m & kubewright encryption continue --wait 10m; wait $!; ssh cp2 kubewright encryption status; }
