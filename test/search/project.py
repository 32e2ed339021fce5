"""The applications in apps/, and the team's git checkouts of them."""
import json
import re
import shutil
import tomllib
from dataclasses import asdict, dataclass, replace

from hosts import HERE, ROOT, run
from visitors import PROVIDER

GOOD = ('', 'warm-up')
KEYS = {'route': str, 'server': str, 'scales': str, 'database': str, 'volume': str, 'stores': list, 'defects': list,
        'release': str, 'built': bool, 'setting': str, 'seamless': bool, 'rolled_back': bool}
OPTIONAL_KEYS = {'migrations': dict, 'websocket': str, 'install': str, 'base': str, 'edits': list, 'mirror_edits': list,
                 'protected_edits': list, 'unshared_edits': list, 'stored': str, 'waits': bool, 'stream': str,
                 'fetched': str, 'new_edits': list}


def read_app(path):
    try:
        app = tomllib.loads(path.read_text())
    except tomllib.TOMLDecodeError as error:
        raise ValueError(f'{path}: {error}') from error
    for key in sorted(KEYS | app):
        if type(app.get(key)) is not (KEYS | OPTIONAL_KEYS).get(key):
            raise ValueError(f'{path}: {key} is missing, unknown or of the wrong type; see test/search/README.md')
    if 'base' not in app and not (path.parent / 'project' / app['setting']).is_file():
        raise ValueError(f'{path}: its setting {app["setting"]} is no file in project/')
    return app | {'name': path.parent.name}


def read_apps():
    return {path.parent.name: read_app(path) for path in HERE.glob('apps/*/app.toml')}


def build_images(app):
    own = [f'../../search/apps/{app["name"]}'] * (HERE / 'apps' / app['name'] / 'images.sh').exists()
    return run(ROOT / 'test/cluster/images/build.sh', *own)


@dataclass(frozen=True)
class Files:
    """What a commit has. The application reads the first five members from its release.json."""
    version: int = 1
    defect: str = ''
    column: str = ''
    start: int = 0
    check: str = 'plain'
    setting: int = 1
    database: str = ''  # the name of that service
    volume: str = ''

    def with_image_of(self, built):
        return replace(built, setting=self.setting, database=self.database, volume=self.volume)


class Checkout:
    def __init__(self, app, folder, files):
        self.app, self.folder, self.files = app, folder, files
        self.commits = {}

    @classmethod
    def create(cls, app, folder, settings, has_mirror):
        """`settings` are those of the line `x-skep` at the top of the Compose file."""
        if 'base' in app:
            shutil.copytree(ROOT / app['base'], folder)
        shutil.copytree(HERE / 'apps' / app['name'] / 'project', folder, dirs_exist_ok=True)
        column = app.get('migrations', {}).get('column', '')
        checkout = cls(app, folder, Files(column=column, database=app['database'], volume=app['volume']))
        for name, old, new in app.get('edits', []) + app.get('mirror_edits', []) * has_mirror:
            checkout.substitute(name, re.escape(old), new)
        checkout.substitute('compose.yaml', r'\A', f'name: {app["name"]}\n' +
                            f'x-skep: {json.dumps(settings)}\n' * bool(settings))
        if has_mirror:  # A health check takes an emulated processor some seconds.
            checkout.substitute('compose.yaml', r'(interval|timeout|start_period): (\d+)s',
                                lambda found: f'{found[1]}: {6 * int(found[2])}s')
        checkout.git('init', '-q')
        checkout.commit()
        return checkout

    def git(self, *words):
        return run('git', '-C', self.folder, '-c', 'user.name=Ann', '-c', 'user.email=ann@example.com', *words)

    def has(self, commit):
        """Tells whether the checkout contains a commit, given by its first digits, or has the same files."""
        trees = dict(line.split() for line in self.git('log', '--all', '--format=%H %T').splitlines())
        own = self.git('rev-list', 'HEAD').split()
        return any(name in own or tree == trees[own[0]] for name, tree in trees.items() if name.startswith(commit))

    def substitute(self, name, pattern, new):
        text, count = re.subn(pattern, new, (self.folder / name).read_text())
        assert count > 0, f'{name} of {self.app["name"]} lacks {pattern}'
        (self.folder / name).write_text(text)

    def commit(self, **changes):
        former, self.files = self.files, replace(self.files, **changes)
        release = dict(list(asdict(self.files).items())[:5], provider='http://%s:%d/' % PROVIDER)
        (self.folder / self.app['release']).write_text(json.dumps(release))
        self.substitute(self.app['setting'], r'setting-\d+', f'setting-{self.files.setting}')
        for old, new in ((former.database, self.files.database), (former.volume, self.files.volume)):
            self.substitute('compose.yaml', rf'(?<![\w/.-]){old}(?![\w-]|:lab)', new)
        self.git('add', '-A')
        self.git('commit', '-q', '--allow-empty', '-m', f'Version {self.files.version}')
        self.commits[self.git('rev-parse', 'HEAD')] = self.files

    def add_migration(self, number, sql):
        path = self.folder / self.app['migrations']['folder'] / f'{number:03}_change.sql'
        path.write_text(f'ALTER TABLE {self.app["migrations"]["table"]} {sql};\n')
        return path

    def has_migration(self, sql: str) -> bool:
        return any(sql in path.read_text() for path in self.folder.rglob('*_change.sql'))

    def clone(self, folder, behind=0):
        commit, files = list(self.commits.items())[max(0, len(self.commits) - 1 - behind)]
        shutil.rmtree(folder, ignore_errors=True)
        run('git', 'clone', '-q', self.folder, folder)
        checkout = Checkout(self.app, folder, files)
        checkout.git('reset', '-q', '--hard', commit)
        return checkout
