"""Compares the rustdoc JSON of two versions of the workspace. `.ci/api` runs it.

cargo-semver-checks judges each crate as a patch release. It does not compare types and does not follow
re-exports into other crates, so this script also requires that every released path, feature and trait
implementation still exists, with the same signature. Both ignore what rustdoc does not show.
"""

import argparse
import json
import subprocess
import sys
from fnmatch import filter as matching
from pathlib import Path

# Traits that stable Rust cannot name.
UNSTABLE = {"Freeze", "TrivialClone", "UnsafeUnpin"}
# Keys of rustdoc's JSON that are no part of a signature, or that cargo-semver-checks judges.
IGNORED = {"has_body", "is_const", "const", "value", "expr"}


def has_attribute(attribute, word):
    return word in json.dumps(attribute)


def is_hidden(item: dict) -> bool:
    return has_attribute(item["attrs"], "doc(hidden")


def kind_of(item):
    return next(iter(item["inner"].items()))


class Workspace:
    """The libraries of one version. An item is identified by a key: (crate, id)."""

    def __init__(self, directory):
        self.directory = Path(directory)
        files = sorted(self.directory.glob("doc/*.json"))
        self.crates = {file.stem: json.loads(file.read_text()) for file in files}
        self.definitions = {
            (summary["kind"], *summary["path"]): (name, int(number))
            for name, crate in self.crates.items()
            for number, summary in crate["paths"].items()
            if summary["crate_id"] == 0
        }
        self.names = {}
        # The item behind each entry of `api`.
        self.keys: dict[str, tuple[str, int]] = {}

    def drop_warnings(self):
        """Warnings break nothing. cargo-semver-checks would also judge a hidden item that is deprecated."""
        for crate in self.crates.values():
            for item in crate["index"].values():
                item["deprecation"] = None
                item["attrs"] = [a for a in item["attrs"] if not has_attribute(a, "must_use")]

    def hide(self, names: list[str]) -> None:
        """Hides items, so that cargo-semver-checks does not judge them."""
        for name in self.keys.keys() & names:
            self.item(self.keys[name])["attrs"].append({"other": "#[doc(hidden)]"})

    def item(self, key):
        return self.crates[key[0]]["index"][str(key[1])]

    def resolve(self, crate, number):
        """Returns the key of an item of the workspace, or the path of any other."""
        summary = self.crates[crate]["paths"].get(str(number))
        if summary is None or summary["crate_id"] == 0:
            # Types declared inside a constant, as by `bitflags!`, are not in the index.
            return (crate, number) if str(number) in self.crates[crate]["index"] else "unnameable"
        path = summary["path"]
        return self.definitions.get((summary["kind"], *path), f"{path[0]}::{path[-1]}")

    def visible(self, crate, numbers, visibility=("public",)):
        for number in numbers:
            item = self.item((crate, number))
            if item["visibility"] in visibility and not is_hidden(item):
                yield (crate, number), item

    def exports(self, module, path):
        """Yields ((path, is a function), key) for everything that can be imported from a module."""
        for key, item in self.visible(module[0], self.item(module)["inner"]["module"]["items"]):
            name = item["name"]
            if use := item["inner"].get("use"):
                key, name = self.resolve(module[0], use["id"]), use["name"]
                if not isinstance(key, str) and is_hidden(self.item(key)):
                    continue
                if use["is_glob"]:
                    yield from self.exports(key, path)
                    continue
            kind = "foreign" if isinstance(key, str) else kind_of(self.item(key))[0]
            yield (f"{path}::{name}", kind == "function"), key
            if kind == "module":
                yield from self.exports(key, f"{path}::{name}")

    def paths(self):
        roots = self.crates.items()
        return dict(pair for name, crate in roots for pair in self.exports((name, crate["root"]), name))

    def render(self, crate, value, bound):
        """A signature as text, without ids, parameter names and aliases. `bound` replaces generics."""
        if isinstance(value, list):
            return ", ".join(self.render(crate, each, bound) for each in value)
        if not isinstance(value, dict):
            return str(value)
        if "generic" in value:
            return bound.get(value["generic"], value["generic"])
        if value.get("kind", {}).get("type", {}).get("is_synthetic"):
            return "impl"
        if "id" in value:
            key = self.resolve(crate, value["id"])
            if alias := not isinstance(key, str) and self.item(key)["inner"].get("type_alias"):
                given = value["args"]["angle_bracketed"]["args"] if value["args"] else []
                pairs = zip(alias["generics"]["params"], given)
                bound = {p["name"]: self.render(crate, a, bound) for p, a in pairs}
                return self.render(key[0], alias["type"], bound)
            name = key if isinstance(key, str) else self.names.get(key) or self.item(key)["name"]
            arguments = self.render(crate, value["args"] or "", bound)
            return f"{name}<{arguments}>" if arguments else name
        if "is_c_variadic" in value:
            value = {**value, "inputs": [type_ for _, type_ in value["inputs"]]}
        parts = ((k, self.render(crate, v, bound)) for k, v in value.items() if v and k not in IGNORED)
        plain = {"angle_bracketed", "args", "primitive", "resolved_path", "type"}
        return " ".join(text if k in plain else f"{k}({text})" for k, text in parts if text)

    def signatures(self, key, path, bound):
        """Yields (path, signature) for an item and for its members."""
        if isinstance(key, str):
            yield path, key
            return
        crate, (kind, inner) = key[0], kind_of(self.item(key))
        self.keys[path] = key

        def members(numbers, path, bound, inherit):
            visibility = ("public", "default") if inherit else ("public",)
            for member, item in self.visible(crate, numbers, visibility):
                yield from self.signatures(member, f"{path}::{item['name']}", bound)

        if kind not in {"module", "macro", "struct", "enum", "variant", "trait"}:
            yield path, self.render(crate, inner, bound)
            return
        yield path, kind
        if kind in {"struct", "variant"} and isinstance(inner["kind"], dict):
            (fields,) = inner["kind"].values()
            fields = fields["fields"] if isinstance(fields, dict) else fields
            yield from members(fields, path, bound, kind == "variant")
        if kind in {"enum", "trait"}:
            yield from members(inner["variants" if kind == "enum" else "items"], path, bound, True)
        blocks = inner["impls"] if kind in {"struct", "enum"} else []
        for _, item in self.visible(crate, blocks, ("default",)):
            block = item["inner"]["impl"]
            this = {"Self": self.render(crate, block["for"], {})}
            if block["trait"] is None:
                yield from members(block["items"], this["Self"], this, False)
            elif not (block["blanket_impl"] or block["is_negative"]) and self.is_public(crate, block):
                name = f"<{this['Self']} as {self.render(crate, block['trait'], this)}>"
                yield name, "impl"
                types = [n for n in block["items"] if "assoc_type" in self.item((crate, n))["inner"]]
                yield from members(types, name, this, True)

    def is_public(self, crate, block):
        """Whether users can name the trait of an implementation, and its types."""

        def keys(value):
            if isinstance(value, dict) and "id" in value:
                yield self.resolve(crate, value["id"])
            if isinstance(value, (dict, list)):
                for each in value.values() if isinstance(value, dict) else value:
                    yield from keys(each)

        named = all(isinstance(k, str) or k in self.names for k in keys([block["trait"], block["for"]]))
        return named and block["trait"]["path"] not in UNSTABLE

    def api(self, released_paths):
        """Items are named by their shortest released path, so that moving one changes nothing."""
        paths, api = self.paths(), {}
        for path in sorted(paths.keys() & released_paths, key=lambda path: (len(path[0]), path)):
            api[f"use {path[0]}"] = self.names.setdefault(paths[path], path[0])
        for key, name in self.names.items():
            api.update(self.signatures(key, name, {}))
        for package in json.loads((self.directory / "metadata.json").read_text())["packages"]:
            if package["publish"] == []:
                continue
            features = package["features"]
            api.update({f"feature {package['name']}/{name}": "" for name in features})
            api.update({f"default feature {package['name']}/{name}": "" for name in features.get("default", [])})
        return api


def passes_semver_checks(released, current, crate):
    baseline, edited = (version.directory / f"{crate}.json" for version in (released, current))
    baseline.write_text(json.dumps(released.crates[crate]))
    edited.write_text(json.dumps(current.crates[crate]))
    command = ["cargo", "semver-checks", "--release-type", "patch"]
    command += ["--baseline-rustdoc", baseline, "--current-rustdoc", edited]
    print(crate, flush=True)
    return subprocess.run(command, check=False).returncode == 0


def read_patterns(file: Path) -> list[str]:
    return [line for line in file.read_text().splitlines() if line and not line.startswith("#")]


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--quick", action="store_true", help="do not run cargo-semver-checks")
    parser.add_argument("--intended", type=Path, required=True, help="the list of intended breaks")
    parser.add_argument("directories", nargs=2, help="of the released and the current version")
    arguments = parser.parse_args()
    released, current = map(Workspace, arguments.directories)
    released.drop_warnings()
    current.drop_warnings()
    paths = released.paths().keys()
    before, now = released.api(paths), current.api(paths)
    if len(before) < 1000:
        sys.exit(f"only {len(before)} released items were found")
    differing = [name for name in before if before[name] != now.get(name)]
    patterns = read_patterns(arguments.intended)
    if unused := [pattern for pattern in patterns if not matching(before, pattern)]:
        sys.exit(f"{arguments.intended} lists what the release did not have: {', '.join(unused)}")
    intended = [name for pattern in patterns for name in matching(before, pattern)]
    broken = [name for name in differing if name not in intended]
    for name in broken:
        print(f"changed: {name}\n  was {before[name]}\n  is  {now[name]}" if name in now else f"removed: {name}")
    print(f"{len(differing)} of {len(before)} released items were removed or changed, {len(broken)} by accident", flush=True)
    released.hide(intended)
    crates = [] if arguments.quick else released.crates
    failed = [crate for crate in crates if not passes_semver_checks(released, current, crate)]
    if broken or failed:
        sys.exit(
            "The released API is broken. Restore it, or, if users gain from the break, "
            f"list it in {arguments.intended} and give its upgrade step in CHANGELOG.md."
        )


if __name__ == "__main__":
    main()
