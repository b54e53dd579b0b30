"""inotify."""

from model.rules import Finding, rule


@rule
def a_watcher_keeps_a_true_mirror(h):
    """A change raises an inotify event on the other machines, and a read after the event sees the change."""
    for mirror in h.calls("mirror"):
        for path, mirrored, true in mirror.differences or ():
            case = ""
            if any(f"{path}/".startswith((f"{m.old}/", f"{m.new}/")) for m in h.calls("move_directory")):
                case = "moved directories"
            yield Finding(f"the mirror has {mirrored} as {path}, and the tree has {true}", [mirror], case)
