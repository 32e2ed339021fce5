"""A sequence is a small project and the steps to take with it. README.md describes its text form."""
import re
from dataclasses import dataclass

# The properties of a service.
IMAGES = ('local-image', 'image-and-build')
RESTARTS = ('always', 'unless-stopped', 'on-failure')
CHECKS = ('check', 'own-name-check', 'broken-check')
MIGRATIONS = ('migrations', 'read-only-migrations')
STORAGE = ('image-volume', 'anonymous', 'named', 'shared', 'o-bind', 'bind')
PROPERTIES = {*IMAGES, *RESTARTS, *CHECKS, *MIGRATIONS, *STORAGE,
              'file', 'secret', 'env', 'two-replicas', 'needs', 'needs-healthy'}

STEP = re.compile(r'(up|down|restart|stop|start)( \S+)*|(run|rebuild|edit source) (?P<service>\w+)|'
                  r'edit (env|file|secret)|add-migration|(crash|fail-check|pass-check) (?P<owner>\w+)\.\d+|'
                  r'restart-engines')


@dataclass
class Service:
    name: str
    properties: list

    def has(self, *words):
        """Returns the first of these properties that the service has, or None."""
        return next((word for word in words if word in self.properties), None)


@dataclass
class Sequence:
    title: str
    services: dict
    steps: list

    def text(self, step_count=None):
        services = [' '.join(['service', service.name, *service.properties]) for service in self.services.values()]
        return '\n'.join(services + self.steps[:step_count])


def service_of(replica):
    """Returns `web` for `web.2`."""
    return replica.partition('.')[0]


def read(path):
    sequence = Sequence(path.stem, {}, [])
    for number, line in enumerate(path.read_text().splitlines(), 1):
        words = line.partition('#')[0].split()
        step = STEP.fullmatch(' '.join(words))
        if len(words) > 1 and words[0] == 'service' and PROPERTIES.issuperset(words[2:]):
            sequence.services[words[1]] = Service(words[1], words[2:])
        elif step and (step['service'] or step['owner']) in (None, *sequence.services):
            sequence.steps.append(step[0])
        elif words:
            raise ValueError(f'{path}:{number}: {line!r} is no valid service or step; see test/compose/README.md')
    if not sequence.services or not sequence.steps:
        raise ValueError(f'{path}: a sequence needs at least one service and one step')
    return sequence
